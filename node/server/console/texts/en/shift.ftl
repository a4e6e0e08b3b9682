# English texts of the frame, the queue, decisions, lanes, alarms, policies, the cluster and the log, in Project Fluent syntax.
# Another language is another directory with the same files and message names, and a line in `src/language.rs`.

## Roles and log entries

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
role-food-safety = food safety
role-image-analyst = image analyst
role-police = police
# By the kind of an entry of the log; `{ $about }` is the lane. Others are named after their kind.
event-announced = Pre-arrival notice received
event-announced_again = Pre-arrival notice received again
event-profiled = Declaration scored
event-enqueued = Queued for a scan
event-assigned = Called to lane { $about }
event-pass_started = Entered lane { $about }
event-evidence_recorded = Detector results recorded
event-aborted = Scan aborted
event-concluded = Risk assessment completed
event-drill_began = Drill started
event-drill_marked = Drill heartbeat
event-drill_approved = Drill approved
event-drill_rules_set = Drill rules changed
event-drill_ended = Drill ended
event-second_look_granted = Rescan ordered
event-evidence_after_conclusion = Late detector results
event-adjudicated = Officer decided
event-reserved = Case taken or given back
event-ruling_sealed = First officer decided
event-rulings_differ = Second officer disagreed
event-note_added = Note added
event-note_retracted = Note retracted
event-reassigned = Case reassigned
event-bill_cargo_recorded = Cargo without a container recorded for its bill
event-columns_remembered = Meaning of list columns remembered
event-installation_stored = Installation's settings saved
event-certificate_requested = Certificate requested for a machine
event-office_named = Office's name set
event-manifests_set = Manifest setting changed
event-safety_instruction_set = Radiation safety instruction set
event-ruled = Two officers decided
event-ruled_alone = One officer decided alone
event-departed = Left the port
event-left_unreleased = Left without a release
event-arrived = Arrived at the terminal
event-routing_changed = Vessel call, ports or bills updated
event-move_permitted = Permit to move issued
event-air_measured = Container air measured
event-nqr_reported = NQR check ordered or recorded
event-scanner_defined = Scanner registered
event-records_aligned = Records matched with trucks
event-checks_changed = Lane checks awaited or completed
event-call_up_window_set = Call-up window changed
event-lane_calendar_changed = Calendar of lane { $about } changed
event-utc_offsets_set = Time zone recorded for the lanes’ hours
event-service_standard_set = Longest accepted wait changed
event-lane_advised = Advised lane changed
event-rescan_ordered = Rescan ordered
event-evidence_completed = Evidence completed
event-scan_waiver_changed = Scan waiver requested, approved or ended
event-scan_waived = Scan waived
event-scan_waiver_revoked = Scan waiver revoked
event-scanner_installed = Scanner assigned to a lane
event-scanner_removed = Scanner removed
event-scan_recorded = Scan recorded
event-record_received = Scanner record received
event-scan_detached = Scan assigned to another container
event-reported = Report recorded
event-standing_permit_set = Standing permit issued or cancelled
event-withdrawal_requested = Withdrawal of a find or watch list requested
event-cause_withdrawn = Find or watch list withdrawn
event-cause_removed = No longer stopped by a withdrawn find or watch list, or by an unassigned scan
event-delivery_confirmed = Delivery of statuses confirmed, or gateway retired
event-permit_cancelled = Permit to move cancelled
event-move_started = Left the terminal under a permit
event-collected = Collector reported
event-visit_closed = Visit closed
event-exit_retracted = Exit retracted
event-selection_carried_over = Earlier selection carried over
event-agency_hold_placed = Agency placed a hold
event-agency_hold_lift_requested = Lifting of an agency's hold requested
event-agency_hold_lifted = Agency lifted its hold
event-agency_hold_applied = Stopped by an agency's hold
event-agency_hold_removed = Agency's hold no longer applies
event-related_find = Stopped after a find on its bill of lading
event-lane_opened = Lane { $about } opened
event-lane_closed = Lane { $about } closed
event-selected = Controls selected
event-rule_added = Targeting rule added
event-rule_retired = Targeting rule retired
event-list_imported = Watch list imported
event-list_removed = Watch list removed
event-scans_ordered = Scans ordered
event-hold_placed = Put on hold
event-approval_requested = Four-eyes approval requested
event-approved = Second officer approved
event-request_rejected = Request rejected
event-amended = Pre-arrival notice amended
event-withdrawn = Pre-arrival notice withdrawn
event-founded = Cluster created
event-placed = Task assigned to a node
event-image_review_opened = Image sent to the reading room
event-duty_started = Analyst went on duty
event-duty_ended = Analyst went off duty
event-image_allocated = Image allocated to an analyst
event-image_read = Image read
event-image_review_settled = Image review ended
event-examination_recorded = Examination recorded
event-photo_added = Photo added
event-log_key_set = Signing key of the log published
event-log_key_retired = Signing key of the log retired
event-draw_key_set = Key of the random draw published
event-personal_data_erased = Personal data erased
event-legal_hold_set = Legal hold changed
event-privacy_retention_set = Retention of personal data changed
event-clearance_changed = Clearance changed
event-device_duty_changed = Device of lane { $about } made optional or due, or its waiver changed
event-lane_mode_set = Mode of lane { $about } changed
event-observed = Scanned on an observe-only lane
event-policy_proposed = Policy proposed
event-policy_approved = Policy approved
event-rollout_started = Rollout started
event-rollout_stopped = Rollout stopped
event-shadow_compared = Compared with the shadow policy
event-canary_assessed = Assessed in the canary run
event-canary_rolled_back = Canary rolled back
event-fairness_checked = Fairness checked
event-rollout_requirements_set = Rollout requirements changed
event-removal_authorized = Removal authorised
event-withheld = Confidential entry

## Selection, holds and parties

without-scan = Without a scan
entry-redacted = Parts of this entry, and its proof, need a customs role.

## Around every page

to-the-content = Skip to content
view-examinations = Examinations
view-targeting = Targeting
view-vessels = Vessels
more-views = More
seek = Search
seek-what = Container, seal, trader, goods
set-name = Your name
views = Views
lanes = Lanes
queue = Queue
cluster = Cluster
policies = Policies
log = Log
simulated-port = Simulated port
simulated-port-means = Trucks, goods and readings come from the simulator
pause = Pause updates
paused = Updates paused
log-out = Log out
answered-by = Served by node { $node }
press-for-keys = Keyboard shortcuts: { $key }
policy-is = Policy { $name }
# A script puts the seconds in place of the sign.
page-is-old = { "" } · % s old
see-which = Cluster status
nothing-is-released = Releases are suspended: this node has no quorum.
nodes-are-silent = { $count ->
    [one] One node is not responding.
   *[other] { $count } nodes are not responding.
}
others-carry-on = The other nodes have taken over.
node-is-lost = Node { $node } is not responding. This page is out of date.
own-node-is-lost = This node is not responding.
continue-on = Continue on:
session-ended = Your session has ended. Log in again before you submit anything.
drill-under-way = A drill is under way: { $name }, led by { $who }.
drill-means = Nodes may be stopped on purpose. Your decisions count as usual.
for-so-long = for { $time }
not-now = Page unavailable
try-again = Try again
not-found = Not found
not-done = Not done
not-confirmed = Not confirmed
not-confirmed-means = The request timed out and may still have taken effect. Go back and check before you repeat it.
reason = Reason

## Keys

keys = Keyboard shortcuts
all-keys = all shortcuts
key-move = next, previous case
key-open = open the case
key-take = take the case
key-next = take the next case
key-rule = release, refer for examination, seize; nothing is sent until you sign
key-go = go to the queue; g e examinations, g t targeting, g l lanes, g a alarms, g c cluster
key-pause = pause updates
key-help = this list
letters-off = Turn single-key shortcuts off
letters-on = Turn single-key shortcuts on
close = Close

## Alarms

alarms = Alarms
how-many-alarms = { $count ->
    [0] No alarms
    [one] One alarm
   *[other] { $count } alarms
}
since = Since
more-alarms = { $count } more
node-recovered = Node { $node } has recovered.
alarm-is-resolved = Resolved: { $cause }
remedy-recovered = Acknowledge the alarm to close it.
remedy-radiation = Follow the port's radiation safety instruction.
port-instruction = Radiation safety instruction
port-instruction-none = The port has not set one. A senior officer or an administrator can.
port-instruction-hint = Shown with every radiation alarm. It stays in the log, so name posts, not people.
port-instruction-save = Save instruction
has-seen-to-it = Acknowledged by { $who }: { $reason }
what-was-done = Action taken, or reason for shelving
acknowledge = Acknowledge
shelve = Shelve for 8 h
remedy-exit = Stop the container if you still can, and record the action taken.
remedy-late = Review the case now, and have the container traced or recalled if the concern remains.
remedy-manifest = Ask the carrier or declarant for the missing manifests, or place a hold to have the containers scanned.
remedy-storage = Decide these cases, or start the procedure for goods past their storage deadline.
remedy-transit = Ask the destination whether the container is there, and have it traced if not.
remedy-collector = Ask the terminal whether the collection was authorised, and have the container stopped if not.
remedy-scan = Look at the scan, and put the container on hold if it cannot wait.
remedy-scanner = Check the scanner, its folder and its gateway.
remedy-image-review = { $about ->
    [arbitration] Have a senior officer decide in the reading room.
    [expired] Look at the image on its case.
    [lowered] Check that this was intended.
   *[other] Have an officer or image analyst start duty under Reading.
}
remedy-record = Open the case, and have the container scanned again or the scanner's export corrected.
remedy-refused = Have the sender correct the document and send it again, and check the containers that it names.
remedy-undelivered = Call the terminal to stop the containers, and have its EDI gateway checked.
remedy-selection = Have an operator check the leader and the watch lists. Waiting containers are not released meanwhile.
remedy-drift = Have the detector checked or the policy retrained.
remedy-node = Restart or replace the node.
remedy-clock = Synchronise the node's clock.
remedy-store = Have an operator follow the remedy in the cluster status.
remedy-disk = Free disk space.
remedy-lane = Check the node that should run the lane.
remedy-lost = Have an operator import them from a backup or from the disk of a removed node.
remedy-archive = Have an operator check the archive before the disks fill up.
remedy-security = Notify the security team. The nodes' logs have the individual events.
remedy-alone = Have another officer review the decision.
alarm-node = Node { $about } is not responding.
remedy-partner = Check the connection to the partner agency and its quota. New containers wait until it responds.
remedy-list = Import a current copy of the watch list.
remedy-webhook = Tell the operator of the receiving system. It does not learn of new holds and releases until delivery resumes.
remedy-witness = Notify the auditor. Screening continues, but this witness does not protect new log entries.
remedy-certificate = Have an administrator renew the certificate before that date.
remedy-split = Call the administrator now: one of the two clusters must be stopped.
remedy-revocation = Have an operator install the CA's current revocation list on this node.
remedy-settings = Have an operator correct the settings on this machine.
remedy-algorithm = Check the model server. Containers that require its algorithm are held until it responds.
remedy-second-person = Have a second person check that this was intended.
remedy-fairness = Have an analyst find the cause in the fairness report.
remedy-draw = Have a second person check why the selection changed.

## Lanes

lane = Lane
state = Status
container = Container
detectors = Detectors
detectors-in-order = Detectors from entry to exit
next = Next
last-hour = Last hour
change = Change
wait-for-a-lane = Awaiting scan
longest-wait = Longest wait
usual-wait = Typical wait, last hour
scanned-last-hour = Scanned in the last hour
of-planned = of { $count } planned
wait-for-an-officer = Awaiting decision
no-lane-yet = No lanes yet
define-a-lane = Define a lane
define-a-lane-how = List its detectors and their public keys.
announce-the-first = Send the first pre-arrival notice
announce-the-first-how = Use a customs declaration, or connect the terminal operating system.
no-node-runs-it = Offline
scanning = Scanning
closed = Closed
free = Idle
on-node = node { $node }
longer-than-usual = { $time }, usually { $usual }
of-about = { $time } of about { $usual }
says-why = { $who }: { $reason }
takes-what-stands-there = Drive-through, no call-up
of = of { $count }
all-fine = All OK
missing = Not connected: { $devices }
drifts = Drifting: { $devices }
scanner-gateway-silent = No contact with the gateway of { $scanner }
scanner-folder-unreadable = Cannot read the folder of { $scanner }
scanner-faulty = { $scanner } has a fault or a wrong clock
scanner-quiet = No recent scans from { $scanner }
lane-mode = Mode
lane-observe = Make lane { $lane } observe-only
lane-observe-means = The lane will record and recommend, but stop no container. This raises an alarm that another person must acknowledge.
lane-observes = Observe-only
lane-observes-means = This lane records and recommends, but stops no container
lane-not-ready = Not ready
lane-controller = Lane controller
close-lane = Close
close-lane-number = Close lane { $lane }
open-lane = Open
open-lane-number = Open lane { $lane }
closing-means = A scan in progress is completed first.
closing-means-for-scanners = Its scanners raise no alarm while they are silent. Any scans that they deliver are still recorded.
scanning-so-far = Scanning, { $percent } percent of the usual time
nothing-on-the-lane = The lane is empty

## Queue

cases-wait = { $count ->
    [0] No open cases
    [one] One open case
   *[other] { $count } open cases
}
so-many-late = { $count } overdue
decide-by-means = Due one hour after the scan, or two hours before departure
cases-in-order = Cases, most urgent first
decide-in = Due in
because = Reason
officer = Officer
more-due-later = And { $count } more, due later.
in-exam = Referred
late-by = { $time } overdue
you = You
someone-other-than = Decided by { $officers }; needs another officer
take = Take
take-container = Take { $container }
queue-all = All
queue-mine = Mine
queue-approvals = Awaiting my approval
queue-overdue = Overdue
queue-any-vessel = Any vessel
queue-any-reason = Any reason
queue-filter = Filter
queue-no-match = No case matches these filters.
queue-no-name = Set your name first, at the top right
queue-coming = Containers on their way through screening: { $count }. Those that are stopped appear here by themselves. Follow them under { $lanes }.
nothing-waits = The queue is empty.
practise = Practise on a closed case
open-the-case = Open case
queue-radiation = Radiation
take-next = Take next case
no-next-case = No other case is waiting for your decision.
give-back = Give back
reassign = Reassign
reassign-to = Officer
reassign-empty = Nobody: back to the queue
reassign-known = Without logins, the list has the names that have worked on an open case.
reassign-unlisted = The officers could not be listed. Reload the page to retry.
reassign-case = Reassign case
who-takes-it = Enter your name
who-takes-it-why = This node has no login. Cases are reserved and signed under the name you enter.
name-format = Use a name of 1 to 64 characters, such as Ana Silva
name-is-fixed = Your name comes from your login. Log out to change it
change-officer = Continue as another officer

## Deciding

decided-to = { $who } decided to { $ruling }: { $reason }
waits-for-another-officer = Awaiting another officer
waits-for-an-officer = Awaiting an officer
awaiting-examination = Awaiting examination
your-decision = Your decision
your-decision-as-second = Your decision, as second officer
your-decision-settles-it = Your decision, as third officer
nothing-to-decide = No decision needed
yours-for = yours for { $time }
first-has-decided = { $who } has decided. That decision stays hidden until a second officer has decided.
two-differ = Two officers disagree. A third officer decides, or one of the two concedes.
not-second-on-own-case = You have decided. You cannot approve your own decision.
decide-otherwise = Change your decision, or decide alone in an emergency
works-on-it = Reserved by { $who } for another { $time }.
role-does-not-decide = Your role cannot decide this case.
exercise-had = Actual contents: { $truth }
exercise-had-nothing = Nothing was concealed.
exercise-truth-unknown = The actual contents were not recorded.
your-name = Your name
choose-one = Choose one
in-your-words = Remarks
remarks-optional = Remarks (optional)
remarks-required = Remarks (required)
reason-keys = then choose its first to ninth reason; Enter twice signs
reason-true-match = Watch-list match confirmed
reason-goods = Explained by the declared goods
reason-papers = Explained by documents or seal
reason-false-alarm = False alarm
reason-not-cleared = Suspicion not resolved
reason-found = Prohibited goods found
reason-other = Other, see remarks
reason-nothing-found = Examination found nothing
reason-intelligence = Intelligence or tip-off
reason-misdeclared = Undeclared or misdeclared goods
reason-unconfirmed = Intelligence not confirmed
reason-in-error = Seized in error
reason-order = Court or customs order
action-refer = Refer for examination
action-scan = Refer for a scan
action-lift-hold = Lift the hold
action-place-hold = Place a hold
effect-place-hold = The container cannot be released until two officers lift the hold.
action-waive = Waive the control
action-reverse = Reverse the seizure
action-removal = Authorise removal
action-emergency-release = Emergency release
effect-release = The container may leave. It can be held again until it departs.
effect-emergency-release = The container may leave on your decision alone. This raises an alarm that another person must acknowledge.
effect-first = Nothing happens yet: a second officer must decide the same. Then: { $effect }
effect-second = If the first officer decided otherwise, a third one decides. If you agree: { $effect }
effect-hold = The container stays until an officer releases or seizes it.
effect-seize = The container is seized. Reversing a seizure takes two officers.
effect-refer = The container cannot be released until the examination is recorded or two officers waive it.
effect-scan = The container cannot be released until it is scanned or two officers waive the scan.
effect-approval = This takes effect once two officers have signed it.
effect-reverse = This takes effect once two officers have signed it. A container that is still in the port is then held.
effect-removal = The seized container may leave the port without an alarm. The seizure stays in force.
release-needs-examination = Before a release, the examination must be recorded or waived.
release-needs-lifting = Before a release, two officers must lift the hold.
release-needs-agency = Before a release, each agency must lift its hold on the container or its bill.
release-needs-reading = Before a release, an analyst must read its image.
release-needs-dismissal = Before a release, two officers must dismiss the watch-list hit.
release-needs-manifest = Before a release, the manifest must arrive.
release-takes-two = After a find, a radiation alarm or an NQR alarm, and before an ordered NQR check, a release takes two officers.
to-the-examination = Record examination
further-actions = Further actions
two-officers = 2 officers
you-approve = approve
approval-is-pending = { $who } asks for a second officer's approval: { $action }. { $reason }
signed-done = Signed and logged.
signed-awaits = Signed. It takes effect when another officer agrees.
signed-held = The container is held, but the referral was not confirmed. If it is still offered under Further actions, sign it again.
choose-a-decision = Choose a decision.
reason-is-missing = Enter your remarks. They are required with “Other” and in an emergency.
reason-does-not-fit = That reason does not fit the decision “{ $decision }”. Choose another.
reason-contradicts-release = “{ $reason }” is a reason to hold or seize a container. Do that, or give the reason why it may leave.
reason-contradicts-stop = “{ $reason }” is a reason to release a container. Do that, or give the reason why it must stay.
reason-contradicts-find = “{ $reason }” contradicts the recorded find. If the find was wrong, correct the examination record first. Otherwise give the reason why the container may leave despite it.
reason-is-too-long = Shorten your remarks by { $count } characters, or put the details in a note.
emergency-does-not-apply = The emergency override does not apply to “{ $decision }”. Untick it.
emergency = Emergency
emergency-means = Emergency: decide alone. This raises an alarm.
emergency-overrides = An emergency release overrides: { $entries }.
without-second = without a second officer
takes-two = A second officer must decide the same.
check-and-sign = Check and sign
sign-this = Sign this decision?
signing-means = Your decision is logged under your name and cannot be deleted.
signing-while-observing = On a lane that only observes, your present process decides what happens to the container. Tell it this decision too.
sign = Sign

## Cluster

role = Role
does-not-answer = Not responding
leader = Leader
follower = Follower
standby = Standby
out-of-service = Out of service
term = term { $number }
last-heard = Last heartbeat
answers-this-page = serves this page
so-long-ago = { $time } ago
never = never
log-entries = { $count ->
    [one] One entry
   *[other] { $count } entries
}
entries-behind = { $count } behind
root-of-the-log = Log root hash
clock = Clock skew
so-much-off = { $time }
not-known = unknown
runs-lanes = Lanes
actors = Tasks
devices = Devices
memory = Memory
disk = Disk
disk-free = free
all-nodes-work = { $count ->
    [one] The node is up
   *[other] All { $count } nodes are up
}
some-nodes-work = { $up } of { $count } nodes are up
node-leads = Node { $node } is the leader.
nobody-leads = There is no leader.
cluster-version = Cluster version { $number }.
nodes-side-by-side = Nodes side by side
node-number = Node { $node }
put-into-service = Put into service
take-out-of-service = Take out of service
make-leader = Make leader

## Policies

things-adrift = { $count ->
    [0] No drift detected
    [one] One drift alarm
   *[other] { $count } drift alarms
}
drift = Drift from the training data
drift-not-monitored = Drift is not monitored
drift-not-measured = Drift is not measured yet
drift-means = a full bar raises an alarm
nothing-watched = No drift statistics yet.
name = Name
by = By
active = active
what-it-would-change = Compare with the active policy
what = Subject
containers = Containers
how-far = Level
looked-into = Action
way-to-an-alarm = { $percent }% of the alarm threshold
checked-and-found = What was checked, and what was found
what-was-found = Result of the check
begin-anew = Reset
none-concluded = No container has been assessed yet
others-with = { $count ->
    [0] { $policy } would change no result
    [one] { $policy } would change one result
   *[other] { $policy } would change { $count } results
}
judged-by-both = The last { $count } containers, assessed by both policies on the same evidence.
by-the-active = Active policy
which-ones = Changed results
last-ones-first = newest first
then = This policy

## Log

around-it = Neighbouring entries
the-last-ones = Latest entries
entry-or-container = Entry or container
go = Go
root-over-all = Root hash of all { $count } entries
keep-the-root = This hash is not signed. To detect later changes, keep a signed checkpoint outside the port: { $command }
entry-is = Entry { $number }: { $event }
when = When
what-it-says = Content
so-many-bytes = { $count } bytes
proof = Inclusion proof
so-many-joins = SHA-256, { $count } steps
leads-to-the-root = Path to the root hash of { $count } entries
proof-good = The entry matches the root hash that this node reports
proof-needs-trust = Entry, proof and root all come from this node, so they cannot show that the log was never rewritten. Verify a signed receipt with a key that you got earlier or elsewhere:
proof-bad = This entry does not match the root hash. Keep the file and notify the auditor.
hashes-to-the-root = Hashes from the entry up to the root
this-entry = this entry
root = root
check-it-without = Verify offline
or-with-a-shell = A shell can compute the root of the downloaded file. Compare it with a root of the same size that you trust:
entries-newest-first = Entries, newest first
entry = Entry
time = Time

## Logging in, and who I am

log-in = Log in
log-in-at = Log in at { $provider }
nobody-has-to-log-in = Authentication is off on this node, so no login is needed.
go-on = Continue
one-login = This link works once.
link-or-code = Link or code from an administrator
under-your-name = Your decisions are logged under your name.
provider-says = The identity provider reports: { $what }.
everybody-means = Authentication is off: anyone on this machine can do everything, under the name they enter here.
your-roles = Your roles
no-roles = None yet. An administrator grants them: { $command }
terminal = Terminal
all-terminals = all
your-decisions = Your decisions
only-you-see-this = among the last { $count } containers; only you see this
seized-afterwards = of which later seized
another-decided-the-same = Confirmed by another officer
exercises-judged = Exercises
exercises-right = of which decided correctly
usual-time-to-decide = Median time from scan to your decision
