"""Networks, disks and computers, and their faults."""
