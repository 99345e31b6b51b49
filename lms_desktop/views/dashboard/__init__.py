"""The first page of each role: course tiles above the work to do, with news beside it."""
