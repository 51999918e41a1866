pool: {min: 1, max: 10}
greeting: from Grove
