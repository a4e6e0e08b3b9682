problem-bad-address = This address is incomplete or wrong. Go back and follow the link again.
problem-import-warning = The list was imported with this warning. Check it, and import again if you correct anything.
problem-bad-mark = The mark's field { $field } is not a number. Draw the mark again.
problem-job-failed = Show this message to your administrator, and try again once the cause is fixed.
