board-queue = Queue
board-waiting = { $count } waiting at { $terminal }
board-unknown = Status unknown
board-devices-unknown = Status unknown: { $devices }
board-awaits-truck = Awaiting truck
board-node-not-ready = This node is not ready, so it may not know the lanes yet. They appear once it has caught up.
board-spare = Spare
board-spare-means = No device is connected
board-no-devices = No devices
board-checks-not-made = Checks not made: { $checks }
board-no-checks = none
board-image-waived = Image, scan waived
board-checks-period = Checks not made are counted for the containers notified in the last 7 days.
board-checks-by-device = Report by device
board-host-not-ready = Not ready
board-no-lanes = No lanes
board-lanes = { $count ->
    [one] Lane { $lanes }
   *[other] Lanes { $lanes }
}
board-kill = Kill node { $node }
board-kill-refused = Only the demo's operator can kill a node, and never the one that serves this page.
duty-title = Due and optional devices
duty-means = A container that a due device misses is scanned again. The missed checks of an optional or waived device are listed and stop nothing.
duty-due = due
duty-optional = optional
duty-waived = waived until
duty-proposed = waiver requested until
duty-required = The policy requires a sensor of this device. That sensor stays required even if the device is optional.
duty-hours = Waive for this many hours from now (1 to 72)
duty-make-optional = Make optional
duty-make-due = Make due
duty-propose = Request waiver
