"""Passes with each bug as long as nothing fails. `zonemq with --procfile --chaos` finds them."""

import customer


def test_each_payout_is_paid_once():
    assert customer.ask_and_audit() == []
