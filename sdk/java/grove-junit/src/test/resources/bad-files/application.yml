min: 20
max: 10
