# Today, the supervisor's first page.
today = Today
today-trends = Bars show the last seven periods of 24 hours
today-trend = Last 24 h: { $last }. Mean before: { $mean }
today-no-trends = Trends, finds and release times are not available now.
today-no-reports = Trends and release times cover the whole port, so your role does not see them.
today-unread = Unread scans
today-unread-unit = waiting for an analyst
today-backlog = Backlog
backlog-threat = Suspected { $family }
backlog-evidence = Missing or inconclusive evidence
backlog-finding = Detector's finding
today-backlog-unit = { $count ->
    [one] case waits for an officer
   *[other] cases wait for an officer
}
today-late = { $count } overdue, the oldest by { $time }
today-next-due = None is overdue. The next is due in { $time }
today-backlog-trend = Open cases
today-approvals = Approvals
today-approvals-unit = waiting for a second officer
today-approvals-kinds = Decisions: { $rulings }. Other requests: { $requests }
today-approvals-expiry = The first request expires in { $time }
today-approvals-trend = Requests approved
today-vessels = Vessels due
today-vessels-unit = within three days
today-no-manifest = { $count ->
    [one] 1 container has no manifest
   *[other] { $count } containers have no manifest
}
today-expected = { $count } expected
today-vessels-trend = Containers arrived
today-budget-unit = of { $budget } scans used today
today-budget-mandatory = Further scans by rules and holds: { $count }
today-scans-unit = scans in the last 24 h
today-budget-trend = Scans
today-finds = Finds
today-finds-unit = in the last 24 h
today-finds-trend = Containers with a find
today-release = Release time if controlled
today-release-unit = median of the last 24 h
today-release-means = From arrival to release, for containers that were scanned, reviewed or held.
today-release-trend = Median release time
today-try = What to try
today-simulated = This port is simulated, and so is its history of SIMU containers.
today-try-reading = Under { $link }, go on duty and read the scans that wait. Two of the first ones hide something.
today-try-hold = Under { $link }, put the tip-off that the demo printed on hold. Then examine the container.
today-try-rule = Under { $link }, back-test a rule for HS code 08 on the past weeks, and add it.
try-outlook = { $link }: will the lanes keep the next vessel's deadlines?
try-outlook-link = Read the outlook
try-remedy = If not, { $link }, and watch the forecast queue shrink.
try-remedy-link = apply its remedy
try-kill = { $link }. Its lanes move to the others, and the demo restarts it.
try-kill-link = Kill a node
try-case = { $link }: read why a container is held, and sign.
try-case-link = Decide a case
