# Sections, first steps, jobs and the administrator's help.
section-overview = Overview
section-cases = Cases
section-cargo = Cargo
section-office = Office
policies-stored = Stored policies
equipment-to-lanes = Lane status and mode

# A step or a job has its name on the first line, and its explanation on the second.
first-steps-title = First steps
first-steps-means = This is your start page until an officer has decided a case.
first-steps-done = Done
first-steps-senior = Invite a senior officer
    They lead the pilot, and later switch the lane to enforcement.
first-steps-officer = Invite a second officer
    Some decisions take two people.
first-steps-clerk = Choose who uploads lists
    Invite a clerk. To upload lists yourself, choose Change roles under your own account, and tick Clerk.
first-steps-list = Send a list of containers
    The clerk sends a manifest or a spreadsheet under Uploads.
first-steps-scan = Scan one of those containers
    Let the scanner save its image, named after the container, in the folder that setup printed. A clerk can also send it under Uploads. Equipment shows when it arrived.
first-steps-decision = Have a case decided
    An officer reads the scan under Reading. If something does not fit, they decide its case in the queue.
first-steps-next = Continue with the pilot's four weeks

people-jobs = Job (one or more)
people-single-roles = Choose single roles
people-needs-job = Choose at least one job or role.
people-job-officer = Officer
    Reads scans, examines containers and decides cases.
people-job-senior = Senior officer
    Works as an officer, and also keeps rules and watch lists and settles disagreements.
people-job-clerk = Clerk
    Uploads lists and manifests, and reports gate-outs.
people-job-guard = Gate guard
    Sees on a phone whether a container may leave, but never why.
people-job-administrator = Administrator
    Looks after accounts, backups and policies. Decides no cases.
people-may-viewer = Reads cases and the log. Changes nothing.
people-may-observer = Reads cases, with findings and remarks, but not the log. Changes nothing.
people-may-officer = Decides cases, examines containers and places holds.
people-may-senior-officer = As an officer. Also keeps rules and watch lists, and reassigns cases.
people-may-operator = Runs lanes, scanners and nodes, and answers alarms.
people-may-auditor = Reads cases, scans and the access log, and exports evidence.
people-may-analyst = The risk analyst: keeps rules, watch lists and policies.
people-may-image-analyst = Reads the X-ray images allocated to them.
people-may-administrator = Manages accounts, backups and policies.
people-may-privacy-officer = Exports and erases personal data.
people-may-agency = Places and lifts this agency's holds.
people-may-clerk = Uploads lists, manifests and scans, and reports gate-outs.
people-may-guard = Looks up containers at the gate, and records exits.

help-uploading = Send a list or report gate-outs
    Choose the file, and open its preview. Nothing is stored yet.
    Check the columns and the warnings, then confirm.
    Report each day's gate-outs, so that a returning container gets a new case.
help-inviting = Invite a colleague
    Enter a user name, tick the job, and create the invitation.
    Give the link to that person only. They need an authenticator app on their phone.
    If the account is marked as not confirmed, ask an uninvolved officer to confirm it.
help-resetting = Help someone who cannot log in
    With a recovery code, they can replace their password or phone on the login page.
    Otherwise reset their account, and give them the new link.
help-backing-up = Check the scanner and the backups
    The scanner should show no fault, and the last good backup should be from last night.
    Back up before you change the machine. If a job fails, read its cause in the table.
help-training = Train and activate a policy
    Enter the share of compliant containers that your officers have time to check, and start training.
    Read the report. Run the candidate in shadow, where it has no effect, and review its disagreements.
    Activate it once the senior officer agrees.
help-mailing = Have urgent alarms sent by e-mail
    Enter the mail server and the recipients.
    Send a test message, and check that it arrives.
