table-code-page = the file is not Unicode and was read as { $code_page }; check the letters in its names
