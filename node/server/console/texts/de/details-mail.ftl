# Model-translated.
# The ids and arguments are those of actors/core/domain/texts/en/mail.ftl.
detail-mail-subject = Portcullis: dringende Alarme ({ $count })
detail-mail-intro = Dringende Alarme seit der letzten Nachricht:
detail-mail-line = { $kind }: { $count }, zuletzt { $time }
detail-mail-link = Einzelheiten finden Sie in der Konsole:
detail-mail-test-subject = Portcullis: Testnachricht
detail-mail-test-body = Dies ist ein Test. Dringende Alarme werden an diese Adresse gesendet.
detail-mail-kind-collector = Abholung muss geprüft werden
detail-mail-kind-exit = Ausfahrt ohne Freigabe
detail-mail-kind-late = Neue Erkenntnisse nach einer Ausfahrt
detail-mail-kind-radiation = Strahlung
detail-mail-kind-recovery = Wiederherstellung aus einer Sicherung
detail-mail-kind-scan = Scan muss geprüft werden
detail-mail-kind-transit = Überfällige Umfuhr
detail-mail-kind-split = Zwei Cluster laufen
detail-mail-kind-undelivered = Sperre wurde einem Terminal nicht zugestellt
