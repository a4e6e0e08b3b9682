# Details about the conditions that nodes monitor.
