paths: [/shop/config/*]
format: yaml
cel: new.min <= new.max
message: min is above max
