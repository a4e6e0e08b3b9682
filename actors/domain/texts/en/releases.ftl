scan-flaw-trial = It was made on a trial lane.
lane-on-trial = { $lane } is a trial lane, and a pass there would not count for { $inspection }
condition-doubt = A report or scan casts doubt on its release.
remedy-doubt = Check the finding RELEASE_IN_DOUBT. Then acknowledge the alarm that it names, or have an officer decide.
doubt-exit-elsewhere = another terminal reported its exit; it stays until { $alarm } is acknowledged
doubt-message-refused = a document or scan about it could not be stored; it stays until { $alarm } is acknowledged
doubt-previous-visit = a scan of its previous visit ({ $inspection }) arrived or was read too late, and needs a decision
personal-store-refused-change = a document or scan about { $containers } ({ $total } in all) was refused because a personal data store is damaged or full; acknowledging ends their suspension, so first check that a retry has succeeded
