# The reasons for a watch-list match are stored as text, so matches.po translates them.
