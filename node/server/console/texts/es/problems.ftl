# Model-translated.
problem-bad-address = Esta dirección está incompleta o es incorrecta. Vuelva atrás y siga de nuevo el enlace.
problem-import-warning = La lista se importó con esta advertencia. Revísela y vuelva a importar la lista si corrige algo.
problem-bad-mark = El campo { $field } de la marca no es un número. Dibuje la marca de nuevo.
problem-job-failed = Muestre este mensaje a su administrador e inténtelo de nuevo cuando se haya corregido la causa.
