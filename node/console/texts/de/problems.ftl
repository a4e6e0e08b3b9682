problem-bad-address = Diese Adresse ist unvollständig oder falsch. Gehen Sie zurück und folgen Sie dem Link erneut.
