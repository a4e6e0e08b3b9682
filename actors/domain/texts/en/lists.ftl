column-choices-limit = at most { $max } headers can be remembered; set some back to automatic, or use a mapping file
list-code-incomplete = ignored: it has fewer than six digits, and may have lost some
list-expected-same-mass = the same in each of its columns
list-mass-of-bill = it was read as the mass of the whole bill of lading, and counts once
list-party-placeholder = a placeholder stands for a trader's name
list-sum-read-as-cargo = the mass in line { $line } equals the sum of the rows above, and was read as more cargo; if it is a total, label it "Total"
list-sum-read-as-total = the mass in line { $line } equals the sum of the rows above, and was read as a total; if it is cargo, repeat its container number
scan-orders-limit = at most { $max } scan orders can wait for documents; upload their manifests first
