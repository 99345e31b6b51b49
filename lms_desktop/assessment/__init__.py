"""Questions, quizzes and scoring. Pure: no clock, network, storage or unseeded randomness."""
