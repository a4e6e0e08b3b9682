# English texts of the case page, the printed record and the screening report.

## The port's own words

tier-release = Release
tier-review = Review
tier-exam = Exam
tier-none = Nothing yet
source-manifest = Declaration
source-radiography = X-ray image
source-radiography-above = X-ray image from above
source-radiation = Radiation portal
source-magnetometer = Magnetometers
source-nqr = NQR coil
source-trace = Trace detector
source-weighbridge = Weighbridge
source-ocr = Number camera
something-else = Something else
short-radiography = X-ray
short-radiography-above = X-ray, above
short-radiation = Gamma
short-magnetometer = Magnet
short-nqr = NQR
short-trace = Trace
short-weighbridge = Scale
short-ocr = Camera
family-nuclear = Nuclear material
family-explosives = Explosives
family-narcotics = Narcotics
family-weapons = Weapons
family-people = People
family-undeclared = Undeclared goods
# They follow "This container".
stage-announced = is announced
stage-profiled = is not due yet
stage-queued = waits for a lane
stage-assigned = is called up
stage-in-pass = is scanned
stage-released = is free to leave
stage-under-review = waits for an officer
stage-held = is held for an exam
stage-seized = is seized
stage-departed = has left
stage-withdrawn = never came
stands = This container { $stage }.
ruling-release = release
ruling-hold = keep for an exam
ruling-seize = seize

## Selection, holds and parties

channel = Channel
channel-release = Release on documents
channel-document-check = Document check
channel-scan = Scan
channel-examination = Physical examination
required-sensors = Required sensors
hold = Hold
on-hold = On hold
examination = Examination
examination-found = Something found
examination-nothing-found = Nothing found
waits-on-hold = On hold: two officers have to lift the hold before a release.
waits-found = The examination found something.
waits-nothing-found = The examination found nothing.
waits-examination = Selected for a physical examination.
waits-document-check = Selected for a document check.
waits-stopped = Stopped without suspicious scan results; an officer has to decide.
parties = Parties
party-importer = Importer
party-exporter = Exporter
party-declarant = Declarant
party-agent = Agent
party-carrier = Carrier
name-erased = erased
name-unavailable = unavailable

## Times, spans and chances

days-of-the-week = Mon Tue Wed Thu Fri Sat Sun
months-of-the-year = Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec
day = { $weekday } { $day } { $month }
span-days = { $count } days
chance-over-99 = over 99 in 100
chance-in-100 = about { $count } in 100
chance-once-in = about 1 in { $count }
chance-tiny = less than 1 in a million

## Around every page

back = Back
and-more = And { $count } more

## Queue

proposal = Proposal
declared = Declared

## A case

now = Now
scanned = Scanned
due-to-leave = Due to leave
in-so-long = in { $time }
inspection = Inspection
empty = empty
nothing = nothing
goods-and-more = { $goods } and { $count } more
exercise = Exercise
exercise-means = There is no such container. It is decided like any other, and no barrier moves.
why-it-adds-up = Why: the evidence adds up
ten-decibels-mean = 10 dB more is ten times as likely
what-was-unseen = What could not be seen
what-would-change = What would change the proposal
from-system = from { $name }
no-goods = No goods are declared.
goods = Goods
code = Code
origin = From
packages = Packages
gross = Gross
earlier-visits = Earlier visits
similar-cases = Similar cases
look-for-them = Look for them
among-the-last = among the last { $count } containers
none-similar = None was decided lately.
chapter = goods of chapter { $number }
in-common = In common: { $what }
what-happened = What happened
trace = trace
entry-number = entry { $number }
first-officer = First officer
second-officer = Second officer
date-and-time = Date, time

## The verdict in words

verdict-release = Released.
verdict-review = Held for an officer's review.
verdict-exam = Held for an exam.
more-reasons = { $count ->
    [one] There is one more reason.
   *[other] There are { $count } more reasons.
}
nearest-to-review = Nearest to a review: { $family }, { $chance }.
because-of-source = { $family } { $chance } ({ $source })
why-score = { $family } cannot be ruled out: { $chance }.
why-missing = { $source }: no evidence, and the policy requires it.
why-not-seen = { $source }: could not see, and the policy requires a clear look.
why-seen-in-part = { $source }: saw only in part, and the policy requires a clear look.
why-stale = { $source }: what it saw is { $age } old, and the policy wants it fresher.
why-passes = { $count } passes were broken off, and no more are tried.
why-nothing-against = Nothing speaks against it.
why-drifting = What it rests on has drifted, so people have to look: { $chart }.
source-says = { $source }: { $finding }
looked-again = Looked at again with another detector ({ $source }): { $why }
look-again = Waits to be looked at again with another detector ({ $source }): { $why }
again-unseen = { $source }: could not see.
again-doubtful = { $family } could not be ruled out.
could-not-see = { $source }: could not see.
saw-in-part = { $source }: saw only in part.
change-more = { $family }: { $decibels } dB more would mean a review ({ $then } instead of { $now }).
change-less = { $family }: { $decibels } dB less would take this reason away; it begins at { $begins }.
change-without = Without this it would be gone, too: { $sources }.
change-look = { $source }: a fresh and clear look.
change-finding = Without this finding: { $finding }
change-pass = A complete pass.
change-drift = A check of what has drifted, and its chart begun anew: { $chart }.

## The sum

thresholds = Thresholds
review-from = review from { $decibels }
exam-begins = exam from { $decibels }
before-anything = Before anything was seen
sum = Together
past-exam = { $decibels } dB past exam
below-exam = { $decibels } dB below exam
nothing-from = Nothing from: { $sources }

## What was measured

no-right-to-readings = Your role does not show raw readings.
readings-are-gone = The raw readings are not kept any longer.
adds-nothing = adds nothing
places-differ = { $count ->
    [0] Nothing differs from what is around it
    [one] One place differs from what is around it
   *[other] { $count } places differ from what is around them
}
no-drawing = The image cannot be drawn.
whole-range = Whole range
cargo = Cargo
dense-parts = Dense parts
light-parts = Light parts
film-keys = X-ray image. Plus and minus zoom, arrow keys move, M hides the marks.
film-shows = X-ray image of the container from the side, front on the left
level = Level
width = Width
invert = Invert
marks = Marks
zoom-out = Zoom out
zoom-in = Zoom in
fit = Fit
under-the-pointer = { $metres } m from the front, { $through } % let through
mark-number = Mark { $number }
mark = Mark
than-around-it = Than around it
mass = Mass
size = Size
where = Where
lighter = Lighter
denser = Denser
place = { $front } m from the front, { $roof } m below the roof
place-above = { $front } m from the front, { $wall } m from the left wall
spectrum-shows = Gamma spectrum of the container against the empty lane
key-container = container
key-empty-lane = empty lane
counts-a-second = counts a second
count-rate-shows = Gamma count rate during the pass, against the empty lane
screening-report = Screening report
not-checked = This verdict covers only the files given. Not checked: { $sources }.
drift-times-show = Drift times of the ions on the swab, against a clean swab
positive-ions = positive ions
negative-ions = negative ions
key-swab = swab
key-clean-swab = clean swab
ions-by-drift-time = ions by drift time, small peaks enlarged
axles-show = Mass on each axle
of-them-the-vehicle = { $tonnes } of them the vehicle
field-shows = Magnetic field beside the container at each sensor
front = front
doors = doors
number = Number
sure-to = sure to { $percent } %
could-not-be-read = could not be read
seal = Seal
seal-closed = closed
seal-broken = broken or open
seal-absent = none on the doors
seal-unseen = not seen

## Deciding

decide = Decide
decision = Decision
what-happens-to-it = What happens to the container

## Practice

practice = Practice
practice-means = This container left long ago. Nothing that you do here is written down.
what-would-you-do = What would you do?
show-what-was-decided = Show what was decided
you-would = You would { $ruling }
nobody-decided = No officer decided: the container left otherwise.
engine-had-proposed = The engine had proposed { $tier }.
next-case = Next case

## Policies

chart-declarations = Declarations
chart-held = Containers held
chart-examined = Containers examined
chart-unseen = Containers that could not be seen through
chart-hiding = Containers that hide behind something
