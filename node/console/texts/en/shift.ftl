# English texts of the frame, the queue, decisions, lanes, alarms, policies, the cluster and the log, in Project Fluent syntax.
# Another language is another directory with the same files and message names, and a line in `src/language.rs`.

## The port's own words

role-viewer = viewer
role-officer = officer
role-senior-officer = senior officer
role-operator = operator
role-system = system
role-device = device
role-auditor = auditor
role-monitor = monitor
role-observer = observer
role-analyst = analyst
role-administrator = administrator
role-privacy-officer = privacy officer
# By the kind of an entry of the log; `{ $about }` is the lane. Others are named after their kind.
event-announced = Announced
event-announced_again = Announced again
event-profiled = Declaration weighed
event-enqueued = Due for a lane
event-assigned = Called up to lane { $about }
event-pass_started = Drove onto lane { $about }
event-evidence_recorded = Detectors gave evidence
event-aborted = Pass broken off
event-concluded = Engine proposed
event-drill_began = A drill begins
event-drill_marked = Sign of life during a drill
event-drill_approved = A drill is approved
event-drill_rules_set = The rules for drills change
event-drill_ended = A drill is over
event-second_look_granted = To be looked at again
event-evidence_after_conclusion = Evidence came late
event-adjudicated = Officer decided
event-reserved = Officer took the case
event-ruling_sealed = First officer decided
event-rulings_differ = Second officer decided otherwise
event-ruled = Two officers decided
event-ruled_alone = One officer decided alone
event-departed = Left the port
event-left_unreleased = Left without a release
event-lane_opened = Lane { $about } opened
event-lane_closed = Lane { $about } closed
event-selected = Controls selected
event-rule_added = Targeting rule added
event-rule_retired = Targeting rule retired
event-list_imported = Watch list imported
event-list_removed = Watch list removed
event-hold_placed = Put on hold
event-approval_requested = Four-eyes approval requested
event-approved = Second officer approved
event-examination_recorded = Examination recorded
event-photo_added = Photo added
event-draw_key_set = Key of the random draw published
event-personal_data_erased = Personal data erased
event-legal_hold_set = Legal hold changed
event-privacy_retention_set = Retention of personal data changed
event-clearance_changed = Clearance changed
event-withheld = Confidential entry

## Selection, holds and parties

without-scan = Without a scan
entry-redacted = Parts of this entry, and its proof, need a customs role.

## Around every page

to-the-content = To the content
views = Views
lanes = Lanes
queue = Queue
cluster = Cluster
policies = Policies
log = Log
simulated-port = Simulated port
simulated-port-means = Trucks, goods and readings come from the simulator
pause = Pause
paused = Paused
pause-means = Stop updates while you read
log-out = Log out
answered-by = Answered by node { $node }
press-for-keys = Press { $key } for keys
policy-is = Policy { $name }
# A script puts the seconds in place of the sign.
page-is-old = { "" } · % s old
answer = Answer
see = See
see-which = See which
nothing-is-released = No container is released: too few nodes answer.
nodes-are-silent = { $count ->
    [one] One node does not answer.
   *[other] { $count } nodes do not answer.
}
others-carry-on = The others carry its work.
drill-under-way = A drill is under way: { $name }, led by { $who }.
drill-means = Nodes may fail on purpose. Your decisions count as always.
for-so-long = for { $time }
not-now = Not now
try-again = Try again
not-found = Not found
not-done = Not done
not-confirmed = Not confirmed
not-confirmed-means = The other nodes did not answer in time, and it may still count. Go back and look before you do it again.
reason = Reason

## Keys

keys = Keys
all-keys = all keys
key-move = next, previous case
key-open = open the case
key-take = take it
key-rule = release, keep for an exam, seize; nothing is sent before you sign
key-image = to the X-ray image. There: + − 0 zoom, arrows move, 1 to 9 go to a mark, m hides the marks
key-go = to the lanes; g q to the queue, g c to the cluster
key-pause = pause updates
key-help = this list
letters-off = Switch single letters off
letters-on = Switch single letters on
close = Close

## Alarms

alarms = Alarms
how-many-alarms = { $count ->
    [0] No alarms
    [one] One alarm
   *[other] { $count } alarms
}
since = since
cause-is-gone = Its cause is gone.
has-seen-to-it = { $who } has seen to it: { $reason }
what-was-done = What was done, or why it has to wait
acknowledge = Acknowledge
shelve = Shelve for 8 h
remedy-exit = Stop it if that is still possible, and write down what was done.
remedy-drift = Have the detector checked, or the policy learned anew.
remedy-node = Start it, or replace it.
remedy-clock = Set its clock.
remedy-disk = Give it room.
remedy-lane = See which node should run it.
remedy-lost = Have an operator import them from a backup or from the disk of a removed node.
remedy-archive = Have an operator check the archive before the disks fill up.
remedy-security = Tell the security team. The log of the nodes has the single events.
remedy-alone = Look at the decision once more.
remedy-list = Import a current copy of the watch list.
remedy-draw = Have a second person check why the selection changed.

## Lanes

lane = Lane
state = State
container = Container
detectors = Detectors
detectors-in-order = Detectors from entry to exit
next = Next
last-hour = Last hour
change = Change
wait-for-a-lane = Wait for a lane
longest-wait = Longest wait
usual-wait = Usual wait, last hour
scanned-last-hour = Scanned in the last hour
of-planned = of { $count } planned
wait-for-an-officer = Wait for an officer
no-lane-yet = No lane yet
define-a-lane = Define a lane
define-a-lane-how = Name its detectors, and give the public key of each.
announce-the-first = Announce the first container
announce-the-first-how = From a customs declaration, or connect the terminal's own system.
no-node-runs-it = No node runs it
scanning = Scanning
closed = Closed
free = Free
on-node = node { $node }
longer-than-usual = { $time }, usually { $usual }
of-about = { $time } of about { $usual }
says-why = { $who }: { $reason }
takes-what-stands-there = Takes what stands there
of = of { $count }
all-fine = All fine
missing = Not attached: { $devices }
drifts = Drifts: { $devices }
lane-controller = Lane controller
close-lane = Close
close-lane-number = Close lane { $lane }
open-lane = Open
open-lane-number = Open lane { $lane }
closing-means = What is on it is finished first.
scanning-so-far = Scanning, { $percent } percent of the usual time
nothing-on-the-lane = Nothing is on the lane

## Queue

cases-wait = { $count ->
    [0] Nothing waits for a decision
    [one] One container waits for a decision
   *[other] { $count } containers wait for a decision
}
so-many-late = { $count } late
decide-by-means = Decide within an hour of the scan, and two hours before it leaves
cases-in-order = Cases, oldest due first
decide-in = Decide in
because = Because
officer = Officer
more-due-later = And { $count } more, due later.
in-exam = in exam
late-by = { $time } late
you = you
someone-other-than = someone other than { $officers }
take = Take
take-container = Take { $container }
nothing-waits = Nothing waits.
practise = Practise on a case that is over
together = together
exam-from = Exam from
open-the-case = Open the case

## Deciding

decided-to = { $who } decided to { $ruling }: { $reason }
waits-for-another-officer = Waits for another officer
waits-for-an-officer = Waits for an officer
your-decision = Your decision
your-decision-as-second = Your decision, as second officer
your-decision-settles-it = Your decision settles it
nothing-to-decide = Nothing to decide
yours-for = yours for { $time }
first-has-decided = { $who } has decided. What it was is shown when a second officer has decided too.
two-differ = Two officers see it differently; a third one settles it.
not-second-on-own-case = You cannot be the second officer on your own case.
decide-otherwise = Decide otherwise, or alone in an emergency
works-on-it = { $who } works on it for { $time }.
role-does-not-decide = Your role does not decide cases.
exercise-had = In it was: { $truth }
exercise-had-nothing = Nothing was hidden in it.
exercise-truth-unknown = Nobody has said what was in it.
your-name = Your name
choose-one = Choose one
in-your-words = In your words
reason-goods = Explained by the declared goods
reason-papers = Explained by papers or seal
reason-false-alarm = Detector gave a false alarm
reason-not-cleared = Suspicion not cleared
reason-found = Prohibited goods found
reason-other = Other, see text
emergency = Emergency
emergency-means = Emergency: no second officer can be reached. It raises an alarm.
without-second = without a second officer
takes-two = This takes a second officer, who does not see what you decide: { $rulings }.
check-and-sign = Check and sign
sign-this = Sign this decision?
signing-means = It is written to the log under your name and cannot be erased. A later decision can change it.
sign = Sign
text = Text

## Cluster

role = Role
does-not-answer = Does not answer
leader = Leader
follower = Follower
out-of-service = Out of service
term = term { $number }
last-heard = Last heard
answers-this-page = answers this page
so-long-ago = { $time } ago
never = never
log-entries = { $count ->
    [one] One entry
   *[other] { $count } entries
}
entries-behind = { $count } behind
root-of-the-log = Root of the log
clock = Clock
so-much-off = { $time } off
not-known = not known
runs-lanes = Runs lanes
actors = Actors
devices = Devices
memory = Memory
disk = Disk
disk-free = free
all-nodes-work = { $count ->
    [one] The node works
   *[other] All { $count } nodes work
}
some-nodes-work = { $up } of { $count } nodes work
node-leads = Node { $node } leads.
nobody-leads = Nobody leads.
cluster-version = Cluster version { $number }.
nodes-side-by-side = Nodes side by side
node-number = Node { $node }
put-into-service = Put into service
take-out-of-service = Take out of service
make-leader = Make leader

## Policies

things-adrift = { $count ->
    [0] The policy fits what comes
    [one] One thing has drifted from what the policy was learned from
   *[other] { $count } things have drifted from what the policy was learned from
}
drift = Drift
drift-means = at the end of the line there is an alarm
nothing-watched = Nothing is watched yet.
policies-how = learned, tried and activated from a terminal: { $command }
name = Name
by = By
active = active
what-it-would-change = What it would change
what = What
containers = Containers
how-far = How far
looked-into = Looked into
way-to-an-alarm = { $percent } per cent of the way to an alarm
checked-and-found = What was checked, and what was found
what-was-found = What was found
begin-anew = Begin anew
none-concluded = No container has been concluded yet
others-with = { $count ->
    [0] Nothing would change with { $policy }
    [one] One container would come out otherwise with { $policy }
   *[other] { $count } containers would come out otherwise with { $policy }
}
judged-by-both = Of the last { $count }, judged by both policies from the same evidence.
by-the-active = By the active policy
which-ones = Which ones
last-ones-first = the last ones first
then = Then

## Log

around-it = Around it
the-last-ones = The last ones
entry-or-container = Entry or container
go = Go
root-over-all = Root over all { $count } entries
keep-the-root = Keep this line: whoever has it can prove later that nothing before it was changed. { $command } checks an entry.
entry-is = Entry { $number }: { $event }
when = When
what-it-says = What it says
so-many-bytes = { $count } bytes
proof = Proof that it is in the log
so-many-joins = SHA-256, { $count } joins
leads-to-the-root = The entry leads to the root over { $count } entries
proof-good = Checked in this browser: the entry is in the log, unchanged
proof-bad = This entry does not lead to the root. Keep the file, and tell the auditor.
hashes-to-the-root = Hashes from the entry up to the root
this-entry = this entry
root = root
check-it-without = Check it without this page
or-with-a-shell = Or with nothing but a shell:
entries-newest-first = Entries, newest first
entry = Entry
time = Time

## Logging in, and who I am

log-in = Log in
log-in-at = Log in at { $provider }
nobody-has-to-log-in = This node takes names as they are claimed. Nobody has to log in.
go-on = Go on
one-login = This link is for one login.
link-or-code = Link or code from an administrator
under-your-name = What you decide is written to the log under your name.
provider-says = The identity provider says: { $what }.
everybody = Everybody
everybody-means = Without certificates everybody on this machine may do everything.
your-roles = Your roles
no-roles = None yet. An administrator grants them: { $command }
terminal = Terminal
all-terminals = all
your-decisions = Your decisions
only-you-see-this = among the last { $count } containers; only you see this
seized-afterwards = of these seized afterwards
another-decided-the-same = Another officer decided the same
exercises-judged = Exercises
exercises-right = of these judged right
usual-time-to-decide = Usual time from the scan to your decision
