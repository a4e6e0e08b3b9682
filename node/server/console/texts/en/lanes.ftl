board-queue = Queue
board-waiting = { $count } waiting at { $terminal }
board-unknown = Status unknown
board-devices-unknown = Status unknown: { $devices }
board-no-devices = No devices
board-checks-not-made = Checks not made: { $checks }
board-no-checks = none
board-image-waived = Image, scan waived
board-checks-period = Checks not made are counted for the containers notified in the last 7 days.
board-checks-by-device = Report by device
board-no-lanes = No lanes
board-lanes = { $count ->
    [one] Lane { $lanes }
   *[other] Lanes { $lanes }
}
board-kill = Kill node { $node }
board-kill-means = Demo only: kill a node and watch its lanes move to the others. The demo then restarts it.
board-kill-refused = Only the demo's operator can kill a node, and never the one that serves this page.
