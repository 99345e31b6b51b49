"""Reads the problems of OATutor (Pardos et al., 2023), as published in CAHLR/OATutor-Content."""
