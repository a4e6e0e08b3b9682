# Records that may belong to several vehicles.
image-flagged-elsewhere = the verdict is in { $source }
record-nearby = { $source } has a suspicious record, made { $seconds } s from this container's pass
vehicle-needs-identification = check the photos, and assign the record with the wrong number to its container
vehicle-numbers-conflict = the devices of { $lane } read { $numbers }
weighing-fits-no-truck = the ticket is in { $source }; weigh the container again to be sure
scan-not-compared = a scan, not yet compared with any documents,
image-captured-earlier = { $source } has the same image with an earlier time
image-needs-rescan = order a rescan to get an image that is certainly this container's
image-may-show-empty = the image is in { $source }; scan the container again to be sure
