
## The freeze after a restore

recovery-title = Recovery
recovery-banner = Releases are frozen.
recovery-banner-means = The cluster was restored. No container may leave until two officers confirm.
recovery-link = Check what may be lost
recovery-never = This cluster has never been frozen after a restore.
recovery-restored = The restore has everything up to { $until }. Later holds, decisions and documents may be lost. Compare with the customs system too: this list cannot be complete.
recovery-ended = The recovery is confirmed, and releases have resumed.
recovery-open = Open ({ $count })
recovery-none-open = No entry is open.
recovery-settled = Settled ({ $count })
recovery-bill = Bill { $number }
recovery-gateway = Terminal { $terminal }
recovery-scanner = Scanner { $name }
recovery-scanner-means = Wait for this before you place holds. If the scanner has no gateway, or one of version 0.5.0, check that its scans are back, and accept the entry.
recovery-accept-exits = Settle all { $count } containers that left after the backup. Any with a recorded suspicion gets its own alarm.
recovery-accept-verdicts = Accept all { $count } open entries about images. First hold the containers that an analyst or officer had stopped.
recovery-change = Change to repeat
recovery-source = Reported by { $who }
recovery-resolved = Resolved
recovery-accepted = Accepted
recovery-would-leave = Released when the freeze ends
recovery-unknown = No open visit
recovery-accept = Accept entry { $number }: no further action
recovery-hold = Hold again
recovery-holds-title = 1. Place the holds again
recovery-holds-means = Puts each container and bill that was stopped on hold, even if it has no pre-arrival notice yet. Lifting a hold takes two officers. Record seizures again on the case page.
recovery-hold-all = { $count ->
    [one] Place 1 hold
   *[other] Place { $count } holds
}
recovery-no-holds = No hold is missing.
recovery-held = The holds are in force.
recovery-confirm-title = 2. Confirm ({ $count } of 2)
recovery-confirm-means = Each officer must accept every entry that is still open. The second confirmation releases all cleared containers at once.
recovery-reason = What you checked (kept in the log; no names)
recovery-confirm = Confirm
recovery-confirm-second = Confirm and resume releases
recovery-confirmed = Your confirmation is recorded.
recovery-reject = Reject the first confirmation
recovery-awaits-second = A second officer must confirm.
recovery-entries-open = Entries are still open. Place their holds again, or accept each one.
recovery-bad-entry = “{ $text }” is no entry number. Reload the page.
remedy-recovery = Check the recovery list, and place lost holds again.
status-frozen = Release frozen
stage-frozen = waits for the end of the freeze
gate-frozen = Releases are frozen after a restore
gate-step-frozen = Two officers must confirm the recovery.

indexes = Indexes
indexes-built = built
index-progress = { $index ->
    [history] case history
    [personal] traders
    [search] search and reports
   *[other] { $index }
    } { $percent } %
indexing-banner = Indexes are being built: { $indexes }.
indexing-banner-means = The gate and the queue work. New containers may wait for their selection.
lookup-incomplete = These results are incomplete: the search index is still being built. Search again later.
