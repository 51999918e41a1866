paths: [/routes/*/*]
format: json
checks:
  - cel: size(after.children(parent)) == 0 || after.children(parent).map(c, after.data(c)).sum() == 100
    message: the weights must add up to 100
