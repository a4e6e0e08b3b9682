# English texts of the case page, the printed record and the screening report.

## The port's own words

tier-release = Release
tier-review = Review
tier-exam = Examination
tier-none = None yet
source-manifest = Declaration
source-radiography = X-ray image
source-radiography-above = Top-view X-ray
source-radiation = Radiation portal
source-magnetometer = Magnetometers
source-nqr = NQR coil
source-trace = Trace detector
source-weighbridge = Weighbridge
source-ocr = Container OCR
something-else = Other
short-radiography = X-ray
short-radiography-above = X-ray, top
short-radiation = Gamma
short-magnetometer = Magnet
short-nqr = NQR
short-trace = Trace
short-weighbridge = Scale
short-ocr = OCR
short-custom = Custom
family-nuclear = Nuclear material
family-explosives = Explosives
family-narcotics = Narcotics
family-weapons = Weapons
family-people = People
family-undeclared = Undeclared goods
# They follow "This container".
stage-announced = has a pre-arrival notice
stage-profiled = is not due yet
stage-awaiting-house-bills = is awaiting its house bills
stage-awaiting-manifest = is awaiting its manifest
stage-queued = is awaiting a scan
stage-assigned = is called to a lane
stage-in-pass = is being scanned
stage-released = is released
stage-under-review = is held for review
stage-held = is held for examination
stage-seized = is seized
stage-departed = has departed
stage-withdrawn = was withdrawn
stage-closed = was closed without a release
stage-observed = was observed only
stands = This container { $stage }.
ruling-release = release
ruling-hold = hold for examination
ruling-seize = seize

## Selection, holds and parties

channel = Channel
channel-release = Release on documents
channel-document-check = Document check
channel-scan = Scan
channel-examination = Physical examination
required-sensors = Required sensors
examination = Examination
examination-found = Positive
examination-nothing-found = Nothing found
parties = Parties
party-importer = Importer
party-exporter = Exporter
party-declarant = Declarant
party-agent = Agent
party-carrier = Carrier
party-consignor = Consignor
party-consignee = Consignee
party-notify = Notify party
party-manufacturer = Manufacturer
party-buyer = Buyer
party-seller = Seller
party-other = Other party or remark
party-haulier = Haulier
party-driver = Driver
party-vehicle = Plate
name-erased = erased
name-unavailable = unavailable

## Times, spans and chances

days-of-the-week = Mon Tue Wed Thu Fri Sat Sun
months-of-the-year = Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec
day = { $weekday } { $day } { $month }
span-days = { $count } days
chance-over-99 = >99%
chance-tiny = <0.1%
chance-percent = { $percent }%

## Around every page

back = Back
and-more = And { $count } more

## Queue

declared = Declared

## A case

scanned = Scanned
in-so-long = in { $time }
inspection = Inspection
exercise = Exercise
exercise-means = There is no such container. It is decided like any other, and no barrier moves.
no-goods = No goods are declared.
goods = Goods
packages = Packages
gross = Gross
earlier-visits = Earlier visits
similar-cases = Similar cases
among-the-last = among the last { $count } containers
chapter = goods of chapter { $number }
in-common = In common: { $what }
entry-number = entry { $number }

## The verdict in words

source-custom = Custom sensor

## The sum

thresholds = Thresholds
review-from = review from { $decibels }

## What was measured

no-drawing = The image cannot be drawn.
dense-parts = Dense parts
light-parts = Light parts
invert = Invert
marks = Marks
zoom-out = Zoom out
zoom-in = Zoom in
fit = Fit
mark-number = Mark { $number }
mark = Mark
mass = Mass
size = Size
place = { $front } m from the front, { $roof } m below the roof
place-above = { $front } m from the front, { $wall } m from the left wall
spectrum-shows = Gamma spectrum of the container against the empty lane
key-container = container
count-rate-shows = Gamma count rate during the pass, against the empty lane
screening-report = Screening report
not-checked = This result covers only the files given. Not checked: { $sources }.
drift-times-show = Drift times of the ions on the swab, against a clean swab
positive-ions = positive ions
negative-ions = negative ions
key-swab = swab
ions-by-drift-time = ions by drift time, small peaks enlarged
axles-show = Mass on each axle
field-shows = Magnetic field beside the container at each sensor
front = front
doors = doors
number = Number
could-not-be-read = could not be read
seal = Seal
seal-broken = broken or open
seal-absent = none on the doors
seal-unseen = not seen

## Deciding

decide = Decide
decision = Decision
what-happens-to-it = What happens to the container

## Practice

practice = Practice
what-would-you-do = What would you do?
show-what-was-decided = Show what was decided
you-would = You would { $ruling }
engine-had-proposed = The recommendation was: { $tier }.
next-case = Next case

## Policies

chart-declarations = Declarations
chart-held = Containers held
chart-examined = Containers examined

## Headline

status-announced = Notified
status-awaiting-house-bills = Awaiting house bills
status-awaiting-manifest = Awaiting manifest
status-awaiting-scan = Awaiting scan
status-scanning = Being scanned
status-released = Released
status-released-by-officer = Released by an officer
status-review = Held for review
status-examination = Held for examination
status-examined = Held after examination
status-on-hold = On hold
status-seized = Seized
status-removed = Seized and removed under customs control
status-departed = Departed
status-withdrawn = Withdrawn
status-closed = Closed without a release
status-observed = Observed only, neither released nor held
control-hold = An officer placed a hold
control-examination = Selected for examination
control-document-check = Selected for a document check
control-found = The examination made a find
control-related-find = Another container on its bill of lading had a find
control-nothing-found = The examination found nothing
control-referred = An officer referred it for examination
control-goods-changed = Its documents and reports disagree
control-ended = It has no release yet, and needs an officer's decision
control-left-unreleased = A gate reported that it left without a release
control-seizure-reversed = Two officers reversed its seizure
control-unannounced = It was scanned, and no document has named it yet
control-unidentified = Its number is missing or misread
control-scan-uploaded = Its scan was uploaded by hand
control-scan-revised = An earlier analysis of its scan was suspicious
control-scan-detached = Its scan turned out to show another container
control-awaits-reading = An image analyst has still to read its scan
control-read-suspicious = An image analyst found its scan suspicious
control-read-unreadable = An image analyst could not read its scan
headline-found = Found: { $finds }.
step-left-unreleased = find out where the container is, and answer its alarm.
control-not-scanned = No scan was required
control-scan-waived = Two officers waived its scan
control-ground = { $kind ->
    [rule] targeting rule
    [rule_unknown] data missing for a targeting rule
    [list] watch-list hit
    [list_dismissed] dismissed watch-list hit
    [unscreened] watch lists not checked
    [hold] hold
    [random] random sample
    [risk] declaration risk score
    [referral] officer's referral
    [carried] earlier pre-arrival notice
   *[other] { $kind }
}
screening-result = Screening result: { $result }
also-flagged = Also flagged: { $families }.
suspicion-nuclear = nuclear or radioactive material
suspicion-people = concealed people
suspicion-custom = { $name } threat
why-score = { $seen }: possible { $family }.
why-unmet = Required evidence is { $kind ->
    [stale] too old
    [inconclusive] inconclusive
    [incomplete] incomplete
   *[missing] missing
} ({ $sources }).
why-opaque = X-rays did not penetrate { $percent }% of the load.
key-facts = Key facts
load-unseen = Load not seen
load-partly-seen = Load seen only in part
changes-title = Changed since you opened this page
changes-goods = Goods now: { $goods }.
changes-goods-before = Before: { $goods }.
changes-cancelled = A declaration was cancelled.
changes-ready = Ready
changes-priority = Priority
changes-images = An image is new, or has new marks. Look at it before you decide.
changes-show-images = Show it and keep my text
changes-unsent = Your text, which was not sent:
changes-refused = The case has changed. Check it, then decide again.
verdicts-title = Image review
verdicts-verdict = { $verdict ->
    [IMAGE_VERDICT_CLEAR] Clear.
    [IMAGE_VERDICT_UNREADABLE] Unreadable.
   *[other] Suspicious.
}
verdicts-round = { $round ->
    [READING_ROUND_SECOND] second reading
    [READING_ROUND_ARBITRATION] arbitration
   *[other] first reading
}
verdicts-cleared = Cleared by an analyst
verdicts-disputed = The analysts disagree. A senior officer has to decide.
verdicts-cancelled = The review ended without a verdict.
verdicts-overruled = Officers have released the container since.
why-passes = The scan was aborted { $count } times.
why-not-checked = Not checked: { $checks }.
why-nothing-measured = Nothing was found in what was measured.
why-nothing-against = No risk indicators.
why-drifting = A drift alarm affects the evidence ({ $chart }).
seen-score = High risk score
simulated-models = The models were trained on simulated scans and trade, not on this port's.
simulated-image-model = The image model was trained on simulated scans, not on this port's.
simulated-declaration-model = The declaration model was trained on simulated trade, not on this port's.
seen-past-finds = Earlier finds on this route or in these goods
seen-unit-price = Unusual declared value of { $price } { $currency }/kg
seen-heavier = { $mass } kg heavier than declared
seen-lighter = { $mass } kg lighter than declared
seen-nuclides = { $names } identified
seen-substances = Signs of { $names }
seen-object = { $object } { $front } m from the front
object-dense = Dense object
object-opaque = Impenetrable object
object-denser = Denser area
object-lighter = Lighter area
object-person = Human shape
object-load = Undeclared load
object-in-reefer-unit = Object in the reefer unit
object-other = Anomaly
step-next = Next:
step-review = check the evidence against the declared goods, then release it or hold it for examination.
step-documents = check the documents, then release it or hold it for examination.
step-examine = have it examined and record the result, then release or seize it.
step-radiation = follow the radiation safety instruction before anyone examines or moves it.
step-decide = release or seize it.
step-on-hold = follow up the reason for the hold. A release needs two officers to lift it.
step-second-officer = another officer has to decide (four-eyes approval).
step-observed = nothing here. The lane is observe-only, so the result is only a recommendation and the port's other process decides.
case-gate-only-observes = The gate will not stop this container, because its lane is observe-only. To stop it, use the port's usual procedure.
step-open-examination = Examination form
likelihood = Threat likelihood
case-links = On this case
proposal = Recommendation
due-to-leave = Due out

## Release gate

release-gate = Open release conditions
release-gate-closed-by = To be resolved by:
release-gate-hit = Review the hit
release-gate-find = Case with the find
release-gate-more-finds = and { $count } more
gate-seizure = Seizure
gate-step-seizure = It stays unless two officers reverse the seizure.
gate-find = Examination find
gate-step-find = Seize the container, or release it with a second officer.
gate-radiation = Radiation alarm
gate-step-radiation = Follow the safety instruction before anyone examines or moves the container.
gate-hold = Hold
gate-step-hold = Follow up its reason.
gate-agency_hold = Hold of an agency
gate-step-agency_hold = Only the agency that placed it can lift it.
gate-image_review = Analyst's verdict
gate-step-image_review = An analyst on duty has to read its image.
gate-suspicious_image = Suspicious image
gate-step-suspicious_image = Have it examined and then decide, or have two officers release it.
gate-unreadable_image = Unreadable image
gate-step-unreadable_image = Have it scanned again or examined and then decide, or have two officers release it.
gate-nqr_alarm = NQR alarm
gate-step-nqr_alarm = Read the result in the notes. Seize the container, or have two officers release it.
instruction-lane = Instruction to the terminal: go to lane { $lane }.
instruction-any-lane = Instruction to the terminal: go to any lane.
instruction-rescan-lane = Instruction to the terminal: scan again at lane { $lane }.
instruction-rescan = Instruction to the terminal: scan again.
instruction-examination = Instruction to the terminal: go to examination.
instruction-leave = Instruction to the terminal: leave.
instruction-wait = Instruction to the terminal: wait.
gate-rescan = Rescan ordered
gate-step-rescan = The terminal has to bring it to a lane again; otherwise have two officers release it.
gate-uploaded_scan = Uploaded scan
gate-step-uploaded_scan = An officer other than the uploader checks that it shows this container, and decides.
gate-missing_evidence = Missing evidence
gate-step-missing_evidence = Have it scanned again, or have two officers release it. An examination replaces any check but radiation.
gate-opaque_load = Opaque load
gate-step-opaque_load = Have it examined, or have two officers release it.
gate-unread_value = Unreadable declared value
gate-step-unread_value = Read the quoted value in the checks, compare it with the scan, then decide.
gate-doubt = Release in doubt
gate-step-doubt = Check the finding, then acknowledge the alarm that it names, or decide.
gate-awaited_input = Input missing
gate-step-awaited_input = The checks say what is missing. Its arrival ends the wait; once it is overdue, decide without it.
gate-nqr_check = NQR check ordered
gate-step-nqr_check = Record a conclusive result, or have two officers release the container.
gate-related_find = Find on the same bill of lading
gate-step-related_find = Examine the container, or decide that it is not involved.
gate-identity = Number missing or misread
gate-step-identity = Name the container, or close the visit if the scan shows none.
gate-suspicious_scan = Suspicious scan
gate-step-suspicious_scan = Look at that scan, and decide once the case is under review or held.
gate-unread_text = Unscreened text
gate-step-unread_text = A document has text that may name a party or goods. Read the original, then decide.
gate-unscreened = Unscreened name
gate-step-unscreened = A name was erased or unreadable. Check the parties in the original against the watch lists; two officers then release it.
gate-house_bills = House bills missing
gate-step-house_bills = The forwarder sends them. Once they are overdue, decide without them.
gate-other_port = Cargo for another port
gate-step-other_port = Decide if it is discharged here after all; otherwise close the visit.
gate-watchlist_hit = Watch-list hit
gate-step-watchlist_hit = Compare it with the list entry, and dismiss a false positive. Hold or seize a true match.
gate-unreleased_exit = Exit without a release
gate-step-unreleased_exit = Find out where the container is and why it left, then decide. A release ends its visit, unless it is back and was scanned or examined since.
gate-contradiction = Contradicting documents
gate-step-contradiction = Compare the declarations, then decide.
gate-arrival = Export not yet arrived
gate-step-arrival = It is selected when the terminal reports its gate-in.
gate-manifest = Missing manifest
gate-step-manifest = The carrier or declarant must declare the goods, or that the container is empty. If this office receives no manifests, an administrator sets that under People, Office.
gate-screening = Screening
gate-step-screening = Risk assessment and watch-list checks are under way.
gate-scan = Scan
gate-step-scan = The container must pass through a lane or scanner with the required sensors.
gate-examination = Physical examination
gate-step-examination = Examine the container and record the result.
gate-document_check = Document check
gate-step-document_check = Check the documents, then decide.
gate-decision = Officer's decision
gate-step-decision = Review the case, then decide.
gate-customs = Customs control
gate-step-customs = Wait for the release.
gate-by-declarant = Declarant
gate-by-system = Automatic
gate-by-terminal = Terminal
gate-by-lane = Lane
gate-by-officer = Officer
gate-by-two_officers = 2 officers
gate-by-agency = 2 of that agency
gate-by-image_analyst = Image analyst

## Declaration

declared-goods = Declared goods
declared-empty = Declared empty.
dangerous-goods = Dangerous goods
none-declared = none declared
goods-value = Value
code = HS code
origin = Origin
declaration-reference = Reference
announced-by = Notified by
size-and-type = Size and type
dispatched-from = Dispatched from

## Score breakdown

score-breakdown = Risk score
ten-decibels-mean = Ten more points mean ten times the odds. To compare different threats, use the likelihood
all-reasons = All reasons
past-threshold = { $family }: { $chance } likely, { $decibels } points above the threshold.
decisive-evidence = Decisive evidence: { $sources }.
rescan = The first scan was inconclusive, so a rescan was ordered: { $source }.
what-was-unseen = Limits of the evidence
could-not-see = { $source }: inconclusive.
saw-in-part = { $source }: incomplete.
gave-no-result = { $source }: no result.
source-raises = Raises the suspicion: { $family }
source-lowers = Lowers the suspicion: { $family }
show-figures = Figures
source-inconclusive = Inconclusive.
source-incomplete = Incomplete.
not-weighed = Not included in the score: assess it yourself
before-anything = Base rate
sum = Total
score-unit = points
past-exam = { $decibels } points above
below-exam = { $decibels } points below
exam-begins = examination from { $decibels }
nothing-from = No contribution: { $sources }
raw-score = Raw score: { $score }
technical-findings = Technical findings ({ $count })

## Image viewer

anomalies = { $count ->
    [0] No anomalies
    [one] 1 anomaly
   *[other] { $count } anomalies
}
no-right-to-readings = Your role cannot view raw readings.
readings-are-gone = The raw readings are no longer retained.
image-findings = { $source }: findings
no-scan = This container has no X-ray image.
film-shows = X-ray image of the container from the side
film-shows-above = X-ray image of the container from above
contrast-preset = Contrast preset
local-contrast = Local contrast
material-colour = Material colour
material-organic = Organic
material-steel = Steel
material-heavy = Heavy metal
material-estimate = Estimated from two energies, without this scanner's calibration. Grey is too thin or too thick to tell.
ruler = Ruler
add-mark = Add mark
full-screen = Full screen
under-the-pointer = { $metres } m from the left end, { $through }% transmission
mark-appearance = Finding
mark-weak = (did not add to the suspicion)
mark-decisive = (decisive)
marked-by = Marked by { $name }
where = Position
mark-text = Comment on the mark (optional)
mark-save = Save mark
mark-discard = Discard
sure-to = { $percent }% confidence
counts-a-second = counts per second
key-empty-lane = background
key-clean-swab = blank
of-them-the-vehicle = including { $tonnes } t for the vehicle
seal-closed = intact

## Similar cargo

compare-title = Compare cargo
compare-with = Compare
compare-choose = Containers to compare with
compare-same-heading = Same HS heading
compare-looks-alike = Similar image
compare-none = No comparable container has been scanned yet.
look-for-them = Find similar cases
none-similar = No similar case was decided recently.

## Notes and radiation

case-notes = Notes
notes-count = Notes ({ $count })
note-text = New note
note-add = Add note
note-retract = Retract
note-retracted = Retracted
casework-unreadable = Notes and any radiation instruction could not be loaded. Reload the page.
radiation-heading = Radiation alarm: { $what }
radiation-neutrons = neutrons
radiation-unidentified = nuclide not identified
radiation-no-instruction = This port has set no safety instruction. Contact your radiation protection officer before anyone approaches the container.

## The record

print-record = Print record
record-title = Case record
record-decisions = Decisions
record-time = Date and time
record-officer = Officer
record-reason = Reason
record-referral = Referral
record-action = { $action ->
    [waive] waive the controls
    [lift_hold] lift the hold
    [reverse_seizure] reverse the seizure
    [dismiss_hit] dismiss a watch-list hit
   *[other] { $action }
}
record-provenance = Provenance of the evidence
documents-title = Documents and reports
documents-what = Report
documents-source = Source
documents-seals = Seals
documents-mass = Mass
documents-load = Load
documents-empty = Empty
documents-full = Full
documents-kind = { $kind ->
    [declaration] Declaration
    [document] Document
    [displaced] Displaced document
    [discharge] Discharge
    [gate_in] Gate-in
    [gate_out] Gate-out
    [loading] Loading
    [shortlanded] Shortlanded
    [elsewhere] Move in another port
    [refused] Refused document
   *[other] { $kind }
}
record-policy = Recommendation and policy
record-printed = Printed
what-happened = Timeline
trace = Trace ID
note-not-stored = This is in effect, but its note is not stored yet and may be lost. Keep a copy.
text-withheld = This is in effect, but without its text, which could not be checked for names. Add the text as a note later.
timeline-pending = The timeline is not available until this node has built its index.
timeline-truncated = The timeline is too long to show in full. The decision log has the rest.

## Practice

practice-means = This container has left the port. Nothing you do here is recorded.
nobody-decided = No officer decided this case.
chart-unseen = Containers with inconclusive scans
chart-hiding = Shielded containers

## Scans of installed scanners

scans-title = Scans ({ $count })
scan-by-lane = repeat pass on lane { $lane }
scan-lane-pass = pass on a lane
scan-signed = { $scanner }, signed by its gateway
scan-unsigned = { $scanner }, unsigned
scan-result = Automatic analysis
scan-clean = Nothing suspicious
scan-inconclusive = Inconclusive: it does not show the whole load
scan-vendor-failed = Failed vendor checks
scan-does-not-count = Does not count
scan-flaw-detached = It was assigned to another container.
scan-flaw-trial = It was made on a trial lane.
scan-flaw-copy = Its image or portal record is a copy of an earlier one.
scan-flaw-unreadable = It has no readable image or portal record, or lacks a view.
scan-flaw-too_old = It was captured before this visit.
scan-flaw-future = Its capture time is in the future; check the scanner's clock.
scan-flaw-other_terminal = Its sender may submit scans only for another terminal.
scan-flaw-before_referral = An officer has asked for a scan since.
scan-flaw-nearby = It was matched by time alone, so it may be of another container.
scan-flaw-candidate = It has no valid number, so it may be of another container.
scan-flaw-damaged = Its record is damaged, and may have lost an alarm.
scan-mentioned = is mentioned in the record or its path
scan-attribution = Attribution
scan-nearby = passed the lane at that time, and is stopped
scan-joined = No number; joined by time and order
scan-read-as = Read as
scan-containers = Containers in the scan
scan-plates = Plates
scan-staff = Scanner staff
scan-files = Original files
scan-photos = Photos ({ $count })
scan-candidates = It may be one of these:
scan-differs = { $count ->
    [one] differs in one character
   *[other] differs in { $count } characters
}
scan-awaited = waits for a scan at this terminal
scan-identify = Assign to a container
scan-right-container = The container that this scan shows
scan-identified = The scan is now recorded with this container.

## Findings whose meaning in the API has an internal term

finding-ANNOUNCED_BY_ANOTHER = Another source sent a pre-arrival notice for the same container.
finding-MANIFEST_DIFFERS = A later pre-arrival notice has a different manifest.
finding-EVIDENCE_AFTER_CONCLUSION = Evidence arrived after the recommendation.
finding-DOCUMENT_UNVERIFIED = The pre-arrival notice has no digest of its source document.
finding-ROUTE_CHANGED = The container's route differs from its pre-arrival notice.

checks-title = Checks
check-required = required
check-lane = lane { $lane }
not-scanned = Not scanned
check-identity = Identity
check-image = Image
check-full-or-empty = Full or empty
check-mass = Mass
check-radiation = Radiation
check-goods = Goods
check-parties = Parties
check-state = { $state ->
    [passed] Passed
    [failed] Failed
    [pending] Pending
    [not_made] Not made
    [not_applicable] Not applicable
   *[other] { $state }
}
