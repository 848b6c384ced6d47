package sim

// Both versions use today_accounts_test.go, which has replaced this file.
