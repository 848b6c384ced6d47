#!/usr/bin/env bash
# Prints every monthly quota that is at least 80% used. If some organizations can't be read, it then
# lists them on standard error and exits with an error. It needs jq. See docs/support.md.
#
# Usage: above-80.sh [FLAGS OF sluice usage get] <organizations.jsonl
#
# Each input line is one organization, such as {"id": "org_17", "tier": "pro", "renews_on": 17}.
# To warn a customer only once a month, also print .reset_unix, and remember it with each warning.
set -euo pipefail

sluice usage get "$@" | jq -nr '
  def problem: .error.message // if .usage.tier == "" then "the tier is not known" else null end;
  def warnings:
    .id as $id | {requests: .usage} + .usage.meters | to_entries[] | .key as $name | .value.windows[] |
    select(.calendar == "CALENDAR_MONTH" and .used >= 0.8 * .limit) |
    "\($id): \(.used) of \(.limit) \($name)";

  [inputs] |
  (.[] | select(problem == null) | warnings),
  (map(select(problem) | "\(.id): \(problem)\n") | select(length > 0) | add | halt_error)'
