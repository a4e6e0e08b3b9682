# The outlook above the lane board.
outlook-title = Outlook for { $terminal }
outlook-as-of = as of { $time }
outlook-computing = The outlook is being calculated.
outlook-unavailable = The outlook is not available now.
outlook-calm = The lanes keep up. No other lane is needed.
outlook-queue-size = { $waiting } waiting, { $expected } more expected within 24 hours.
outlook-will-miss = { $count ->
    [one] 1 deadline will be missed
   *[other] { $count } deadlines will be missed
}
outlook-may-miss = { $count ->
    [one] 1 deadline is likely to be missed
   *[other] { $count } deadlines are likely to be missed
}
outlook-first-miss = The first one is at { $time }.
outlook-missed-range = With faster or slower lanes: { $low } to { $high }.
outlook-unmeasured = No lane's rate is measured yet, so the ranges are wide.
outlook-tight = The lanes are just enough
outlook-tight-means = { $count ->
    [one] All should be kept. If the lanes slow down, 1 deadline may be missed.
   *[other] All should be kept. If the lanes slow down, up to { $count } deadlines may be missed.
}
outlook-stuck = A lane is missing
outlook-no-lane-needed = No other lane is needed
outlook-all-kept = All deadlines of the next 24 hours will be kept.
outlook-overdue = { $count ->
    [one] 1 waiting container is already past its deadline.
   *[other] { $count } waiting containers are already past their deadline.
}
outlook-unservable = { $count ->
    [one] No working lane can scan 1 waiting container.
   *[other] No working lane can scan { $count } waiting containers.
}
outlook-clears = The queue clears at about { $time }
outlook-left-over = { $count ->
    [one] 1 still waits after 24 hours
   *[other] { $count } still wait after 24 hours
}
outlook-range = ({ $low } to { $high })
outlook-range-open = ({ $low } at the earliest, or much later)
outlook-no-remedy = No single change to a lane saves them. Ask the terminal to move deadlines, or give priority to those that matter most.
outlook-open = Open lane { $lane } { $period }
outlook-longer-hours = Work lane { $lane } outside its hours, { $period }
outlook-postpone = Postpone lane { $lane }'s closure, so that it works { $period }
outlook-postpone-means = The button cancels the closure for that time. Plan it again in the lane's calendar.
outlook-repair = Repair lane { $lane }
outlook-keep-open = Keep lane { $lane } open
outlook-closed-for = Reason for the closure: { $reason }
outlook-or = Or:
outlook-saves = { $count ->
    [one] Saves 1 deadline
   *[other] Saves { $count } deadlines
}
outlook-still-missed = { $count } would still be missed.
outlook-remedy-reason = To keep deadlines, as the outlook suggested
outlook-applied = The opening is in the lane's calendar, where you can cancel it.
outlook-missed-list = Will be late: { $count }
outlook-queue-list = Queue in calling order: { $count }
outlook-hours = { $count ->
    [0] Scans by hour (the policy selects no images for analysts)
   *[other] Analysts by hour: up to { $count }
}
outlook-hour = Hour from
outlook-arriving = Arriving
outlook-scans = Scans
outlook-analysts = Analysts
outlook-analysts-means = Analysts are counted for the images that the policy selects at random, at five minutes each. Hours without work are left out.
outlook-standard = Service standard: { $time }
outlook-shift-report = Shift report
outlook-chart = Chart
outlook-chart-shows = The queue and the lanes' capacity at { $terminal }, over the last 6 and the next 24 hours
outlook-key-queue = Containers waiting, with range
outlook-key-capacity = Capacity per hour
outlook-key-first-miss = First missed deadline
outlook-past = Last 6 hours
outlook-now = Now
outlook-vessel = { $name }: { $count }
outlook-open-page = Open the Lanes page
remedy-outlook = Under Lanes, apply the remedy that the outlook suggests.
remedy-unable = Repair the lane, or close it.
board-unable = Cannot take work
board-cycle = Measured: { $seconds } s
board-cycle-means = The time from one call-up to the next while the lane is busy
today-lanes = Queue for the lanes
today-lanes-unit = waiting for a scan
today-lanes-longest = Longest wait: { $time }
today-lanes-expected = Expected within 24 hours: { $count }
help-planning = Plan the lanes
    Read the outlook at the top. If deadlines will be missed, it names the change that saves the most. Its button applies that change.
    For maintenance or weekly hours, open the lane's Calendar. The lane then closes and opens by itself.

# Containers with their expected call-ups.
calling-order = Calling order
calling-order-means = Priority goes first, then deadlines that cannot wait, then the longest wait. The times are estimates.
calling-order-all = Show all { $count }
calling-order-priority = Priority
calling-order-ready = Waits from
calling-order-due = Deadline
calling-order-called = Likely call-up
calling-order-remark = Remark
calling-order-later = Not within 24 hours
calling-order-late = Late
calling-order-absent = Missed call-ups: { $count }

# A lane's calendar.
calendar = Calendar
calendar-title = Calendar of lane { $lane }
calendar-back = All lanes and the outlook
calendar-no-lane = There is no lane { $lane }. Choose one on the Lanes page.
calendar-saved = Saved.
calendar-is-open = The lane is open.
calendar-is-closed = The lane is closed.
calendar-closes = Closes { $time }
calendar-opens = Opens { $time }
calendar-switched-off = Somebody has closed it until further notice, so its weekly hours do not apply. Open it on the Lanes page.
calendar-needs-upgrade = Calendars can be changed once the cluster's upgrade is complete.
calendar-periods = Planned closures and openings
calendar-no-periods = Nothing is planned.
calendar-closure = Closure
calendar-opening = Extra opening
calendar-cancel = Cancel it
calendar-plan = Plan a closure or an opening
calendar-kind = Kind
calendar-from = From
calendar-until = Until
calendar-from-now = from now until { $until }
calendar-from-until = from { $from } until { $until }
calendar-zone = Use the port's time, which is now { $now }. This replaces whatever else is planned for that time.
calendar-add = Add to the calendar
calendar-bad-time = “{ $text }” is not a time on the port's clocks. Enter a date and a time, outside the hour that the clocks skip in spring.
calendar-reversed = The end must be after the start.
calendar-hours = Weekly hours
calendar-hours-means = For example { $example }, or { $always }. The days are Mo Tu We Th Fr Sa Su. The hours follow the port's clocks, also in summer.
calendar-save-hours = Save hours
calendar-standard = Service standard of { $terminal }
calendar-standard-hours = Longest acceptable wait for a lane, in hours
calendar-standard-means = It applies to all lanes of the terminal. A container without a deadline of its own is late after this wait.
calendar-save-standard = Save standard
calendar-bad-standard = Enter the service standard in hours, such as 36 or 1.5.

# A change that is tried on the live port.
what-if = What if…
what-if-change = Change to try
what-if-close = Close a lane
what-if-open = Open a closed lane
what-if-add = Add a lane like…
what-if-hours = Work other hours
what-if-scanned = Scan another share
what-if-percent = Share scanned, in %
what-if-try = Try it
what-if-bad-percent = Enter a share above 0 and up to 100, such as 25.
what-if-bad-period = The outlook covers the next 24 hours. Enter a period within them.
what-if-closed = Close lane { $lane } { $period }
what-if-added = Another lane with the rate, sensors and hours of lane { $lane }
what-if-works = Lane { $lane } works { $hours }
what-if-share = Scan { $percent } % of the expected containers that are not ready yet
what-if-costs = { $count ->
    [one] Costs 1 deadline
   *[other] Costs { $count } deadlines
}
what-if-risks = { $count ->
    [one] Puts 1 more deadline at risk
   *[other] Puts { $count } more deadlines at risk
}
what-if-same = Neither saves nor costs a deadline
what-if-unchanged = As it is
what-if-changed = With the change
what-if-missed = Missed deadlines
what-if-mean-wait = Mean wait
what-if-longest-queue = Longest queue
what-if-left-over = Waiting after 24 hours
what-if-containers = Containers to scan
what-if-reason = Tried in the outlook
what-if-announced = Nothing has been changed. This plays 24 hours with the queue and the expected containers: { $announced }, of which { $selected } need a lane as it is.
what-if-assumptions = The ranges allow for lanes that are 10 % faster or slower, or 25 % until their rate is measured. No further lane breaks down, and nothing is scanned twice. A container without a deadline is due after { $standard }.
