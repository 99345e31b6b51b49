#!/usr/bin/env bash
# FSRS treats a review on the next day as a same-day review if it comes a minute earlier than the last one.
#
# fsrs 6.3.4 measures the time between reviews in whole periods of 24 hours, not in calendar days. A student who
# recalls a card on ten consecutive days gets an interval of 2 days if each lesson starts a minute earlier than the
# last, and of 40 days if it starts a minute later. Passing each day at a fixed hour avoids it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-deps fsrs==6.3.4 typing-extensions==4.15.0

seen=$("$folder/venv/bin/python" - <<'PYTHON'
from datetime import UTC, datetime, timedelta

from fsrs import Card, Rating, Scheduler


def interval(drift_minutes):
    scheduler = Scheduler(learning_steps=(), relearning_steps=(), enable_fuzzing=False)
    card = Card(card_id=1)
    for day in range(10):
        time = datetime(2026, 9, 1, 9, tzinfo=UTC) + day * timedelta(days=1, minutes=drift_minutes)
        card, _ = scheduler.review_card(card, Rating.Good, time)
    return (card.due - card.last_review).days


print(f"interval: {interval(-1)} days if earlier, {interval(1)} days if later")
PYTHON
)
echo "$seen"
[ "$seen" = "interval: 2 days if earlier, 40 days if later" ]
