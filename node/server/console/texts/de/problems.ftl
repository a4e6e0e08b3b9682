problem-bad-address = Diese Adresse ist unvollständig oder falsch. Gehen Sie zurück und folgen Sie dem Link erneut.
problem-import-warning = Die Liste wurde mit dieser Warnung importiert. Prüfen Sie sie, und importieren Sie nach einer Korrektur erneut.
problem-bad-mark = Das Feld { $field } der Markierung ist keine Zahl. Zeichnen Sie die Markierung neu.
problem-job-failed = Zeigen Sie der Verwaltung diese Meldung, und versuchen Sie es erneut, wenn die Ursache behoben ist.
