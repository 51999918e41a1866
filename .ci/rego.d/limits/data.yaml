defaults: &defaults {replicas: 5}
environments:
  prod: {<<: *defaults}
  12: {replicas: 1}
countries: ["no", se]
