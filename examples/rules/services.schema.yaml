type: object
required: [image, replicas]
additionalProperties: false
properties:
  image: {type: string}
  replicas: {type: integer, minimum: 0, default: 1}
