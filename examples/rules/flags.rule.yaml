paths: [/flags/*]
builtin: typed
settings: flags.settings.txt
