paths: [/routes/*/*]
format: json
checks:
  - cel: new >= 0
    message: a weight must be a number, and at least 0
  - cel: size(after.children(parent)) == 0 || after.children(parent).map(c, after.data(c)).sum() == 100
    message: the weights must add up to 100
