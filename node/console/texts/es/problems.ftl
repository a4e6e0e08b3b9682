# Model-translated.
problem-bad-address = Esta dirección está incompleta o es incorrecta. Vuelva atrás y siga de nuevo el enlace.
