# The built-in help. A task has its title on the first line, and a step on each further one.
help-title = Help
help-scope = These tasks belong to your roles. If one is missing, ask your administrator for the role. Press ? on any page for its keys.
help-reading = Read a scan
    Press Start duty. Scans are allocated to you at random.
    Compare the image with the declared goods. The wheel zooms, Space steps along the container, and b shows similar cargo.
    If the image fits the goods, press c. If you cannot judge it, press r.
    If something does not belong, press s. Drag a rectangle around it, or press the number of an automatic mark to adopt that. Say what you see, and press Enter.
    Press Enter to send the verdict. Press End duty before you leave your desk.
help-deciding = Decide a case
    Take the next case. It is yours for 15 minutes.
    Read the headline, the image, the goods and the open release conditions. After a radiation alarm, follow the safety instruction first.
    Choose a decision and a reason.
    Press Check and sign, then Sign. Some decisions take effect only when a second officer agrees.
help-examining = Examine a container
    Open the container in the list. Read the safety warnings, and measure the air before you open the doors.
    Search the marked places, and add photos.
    Record the result, also if you found nothing. An officer then decides the case.
help-holding = Place or lift a hold
    Enter the container number and a reason. The container need not have arrived.
    Lifting a hold takes two people: one requests it, and another approves it.
help-alarms = Answer an alarm
    Start with priority 1, and follow the advice under the alarm.
    Write down what you did, and acknowledge the alarm. Shelving only sets it aside for some hours.
help-searching = Find a case
    Type a part of a container number, or a seal, bill of lading, vessel, trader or goods into the search box.
    Narrow the results with the filters. Closed cases are found too.
help-trouble = If something goes wrong
help-not-done = Nothing has changed. Read the reason, go back, and correct your input.
help-manual = If you cannot log in, ask your administrator. The package installs the full manual on the server, in { $directory }.
