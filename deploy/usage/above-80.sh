#!/usr/bin/env bash
# Prints every monthly quota that is at least 80% used, and every organization that couldn't be read.
# It exits with an error if sluice usage get does. It needs jq. See docs/support.md.
#
# Usage: above-80.sh [FLAGS OF sluice usage get] <organizations.jsonl
#
# Each input line is one organization, such as {"id": "org_17", "tier": "pro", "renews_on": 17}.
# To warn a customer only once a month, also print .reset_unix, and remember it with each warning.
set -euo pipefail

sluice usage get "$@" | jq -nr '
  inputs | .id as $id |
  if .error then "\($id): error: \(.error.message)"
  elif .usage.tier == "" then "\($id): error: the tier is not known"
  else
    {requests: .usage} + .usage.meters | to_entries[] | .key as $name | .value.windows[] |
    select(.calendar == "CALENDAR_MONTH" and .used >= 0.8 * .limit) |
    "\($id): \(.used) of \(.limit) \($name)"
  end'
