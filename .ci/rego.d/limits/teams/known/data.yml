[shop, other]
