# Details about sensor readings and scans.
