"""The school calendar: years, with their terms and holidays."""
