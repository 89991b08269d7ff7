-- Every refreshable view, in the order of their dependencies.
SYSTEM REFRESH VIEW $db.account_usage_refresh;
SYSTEM WAIT VIEW $db.account_usage_refresh;
SYSTEM REFRESH VIEW $db.account_tiers;
SYSTEM WAIT VIEW $db.account_tiers;
SYSTEM REFRESH VIEW $db.usage_statements_refresh;
SYSTEM WAIT VIEW $db.usage_statements_refresh;
SYSTEM REFRESH VIEW $db.refusal_totals_refresh;
SYSTEM WAIT VIEW $db.refusal_totals_refresh
