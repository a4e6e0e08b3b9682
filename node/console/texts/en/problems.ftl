problem-bad-address = This address is incomplete or wrong. Go back and follow the link again.
