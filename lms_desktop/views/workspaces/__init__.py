"""The staff's view of a class that is working on an assignment."""
