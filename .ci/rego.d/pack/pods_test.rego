package main

# Grove must leave this file out.
deny contains "a test has run" if true
