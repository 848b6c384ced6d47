#!/usr/bin/env bash
# Prints the daily and monthly counts of organizations as CSV, for sluice usage set --file.
# It exits with an error if any organization can't be read. It needs jq. See docs/support.md.
#
# Usage: export.sh [FLAGS OF sluice usage get] <organizations.jsonl >usage.csv
#
# Each input line is one organization, such as {"id": "org_17", "tier": "pro", "renews_on": 17}.
# The import needs each organization's tier, so don't leave it out.
set -euo pipefail

echo organization,meter,period,used,tier,renews_on
sluice usage get "$@" | jq -nr '
  inputs | .id as $id | .usage as $usage |
  if ($usage.tier // "") == "" then error("\($id): \(.error.message // "the tier is not known")") else . end |
  {requests: $usage} + $usage.meters | to_entries[] | .key as $meter | .value.windows[] |
  {CALENDAR_MONTH: "month", CALENDAR_DAY: "day"}[.calendar] as $period | select($period and .used > 0) |
  [$id, $meter, $period, .used, $usage.tier, ($usage.renews_on | if . > 0 then . else null end)] | @csv'
