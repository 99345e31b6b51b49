"""Students' access from a browser at home, through a web server called the gateway.

- `settings`: whether home access is on, and which machine runs the gateway (`AccessSettings`). Start here.
- `devices`: grants, which let a paired device unlock a student's keys without a passphrase.
- `gateway`: the queries with which the gateway admits devices and reads data for a student.
"""
