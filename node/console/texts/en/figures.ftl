find-tobacco = Tobacco
find-counterfeits = Counterfeits
find-undervaluation = Undervaluation
exams-duty = Duty and taxes assessed
exams-duty-currency = Currency of the duty
exams-fines = Fines assessed
exams-fines-currency = Currency of the fines
exams-charge-invalid = { $field }: give an amount with at most two decimal places, and a three-letter currency code such as EUR.
