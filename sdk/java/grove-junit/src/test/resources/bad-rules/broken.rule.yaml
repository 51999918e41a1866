paths: [/shop/config/*]
format: yaml
cel: new.min <=
