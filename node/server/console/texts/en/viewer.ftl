## The viewer

film-keys = X-ray image. Plus and minus zoom, arrow keys pan, and with Shift they set the contrast. The question mark lists all keys.
film-loading = Loading the image…
film-failed = The image could not be loaded.
film-blocked = This browser's fingerprinting protection would falsify it. Allow canvas data for this site, or turn off privacy.resistFingerprinting.
probe-from-front = { $metres } m from the front, { $through }% transmission
place-in-image = { $left } m from the left edge of the image, { $top } m from its top
minor-marks = { $count ->
    [one] 1 minor mark
   *[other] { $count } minor marks
    }
shading-legend = Shaded: not penetrated
mark-saved = The mark is saved.
mark-comments-missing = The comments on the analysts' marks could not be loaded. Reload the page.
request-failed = The node did not answer. Your input is kept; try again.
tool-start = The wheel zooms, arrow keys and Space pan. ? lists all keys.
tool-window = Contrast
tool-window-how = Drag sideways for contrast, up and down for brightness. The right button pans.
tool-pan = Pan
tool-pan-how = Drag to pan. The right button sets the contrast.
tool-region = Region contrast
tool-draw-how = Drag on the image. Or: arrows move, Shift+arrows resize, Enter confirms, Esc cancels.
tool-undo = Undo
tool-sharpen = Sharpen
tool-false-colour = False colour
tool-reset = Reset
tool-view = Next view
tool-automatic = Automatic
tool-linear = Linear
tool-white-point = White point
tool-black-point = Black point
key-image = go to the X-ray image
key-pan = pan, also with Space; with Shift, set the contrast
key-to-mark = zoom to a mark
key-comparable = next, previous scan to compare with
key-verdict = clear, suspicious, unreadable; Enter sends the verdict
key-adopt = adopt an automatic mark
key-remark = write a remark; Esc returns to the image
compare-same-container = Same container
compare-same-bill = Same bill of lading
compare-same-shipper = Same shipper
compare-shipper-unavailable = The shipper's other loads cannot be searched at the moment. Reload the page to try again.
compare-empty = Cleared empty container
compare-left-out = Scans whose images are deleted or unavailable are left out.
compare-chosen = Chosen case

## The workstation

station-view = View { $number } of { $count }: { $name }
station-original = file of the scanner. Put marks on view 1.
station-left = Two containers were scanned together. This is the left one.
station-right = Two containers were scanned together. This is the right one.
station-either = Several containers share this image, in unknown order. Read all of them.
station-analysis = Automatic analysis
station-verdict = Verdict
station-clear = Clear
station-suspicious = Suspicious
station-unreadable = Unreadable
station-comment = What do you see?
station-remark = Remark (optional)
station-send = Send verdict
station-unseen = This scan has another view. Read it too, then clear the scan.
station-unloaded = An image that is not shown cannot be cleared.
station-marked = A clear scan has no marks. Discard them, or choose Suspicious.
station-unmarked = Mark the suspicious place first: choose Adopt beside an automatic mark, or Add mark and drag. Keys: s, then the arrows or a mark's number.
station-adopt = Adopt
station-both = Same verdict for both containers
station-unchosen = Choose a verdict first.
station-needs-scripts = Reading images needs JavaScript.

## The reading room

view-reading = Reading
room-title = Reading room
room-read = Read
room-overview = Overview
room-waiting = { $count ->
    [one] 1 scan waiting
   *[other] { $count } scans waiting
    }
room-expires = This scan is taken back in { $time }.
room-start-duty = Start duty
room-end-duty = End duty
room-off-duty = You are off duty
room-off-duty-means = On duty, scans are allocated to you at random. Leaving one unread for too long ends your duty.
room-empty = No scan is waiting for you
room-empty-means = You are on duty. The next scan appears here by itself.
room-taken-back = This scan is no longer allocated to you. Your marks and remark are kept, and you can send them unless another analyst has it.
room-go-on = Leave this scan
room-goods-changed = The declared goods have changed. Check them before you send your verdict.
room-text-lost = The verdict and marks are recorded, but their text could not be stored. Pass it on to an officer:
room-disabled = The active policy sends no scans to analysts.
room-unstaffed = Scans are waiting, and nobody is on duty.
room-backlog = Scans waiting
room-oldest = Longest wait
room-disputes = Disagreements
room-disagree = The analysts disagree
room-not-disputed = This disagreement is not open. Another senior officer may have settled it.
room-settled = The disagreement is settled.
room-on-duty = On duty
room-nobody = Nobody is on duty.
room-report = Volume, time and agreement by analyst
room-all-terminals = All terminals
room-allocated = { $count } allocated
room-since = for { $time }

## Practice by threat image projection

tip-none = Nothing to practise on yet
tip-none-means = Practice uses the scans of containers that were released and have left the port.
tip-task = An object may have been projected into this cleared scan. Mark it, or clear the scan. Your answer affects no case.
tip-score = { $right } of { $all } correct
tip-hit = Found
tip-miss = Missed
tip-correct = Correct
tip-false-alarm = False alarm
tip-no-object = Nothing was projected into this scan.
tip-object = The red frame shows { $shape ->
    [bags] the projected bags
    [body] the projected person
    [dense-block] the projected dense block
    [rods] the projected rods
   *[other] the projected object
    }. The lower image is the original scan.
tip-stray = Marks that are elsewhere or too large: { $count }
tip-original = Original scan
tip-next = Next exercise
