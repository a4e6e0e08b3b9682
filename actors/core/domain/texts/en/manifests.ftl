layout-key-incomplete = the manifest lacks { $element }, and was identified without it
layout-size-unused = the size is neither a code such as 22G1 nor a length in feet, or differs from an earlier one; it was not used
