/*
 * rule.h - check a protocol's safety rules where its state changes, so that a
 * test fails at the broken rule and not at a distant symptom.
 *
 * A folder's README numbers its rules, and its check.c asserts them. These are
 * slow assertions: test programs have them, and a user's server does not. A
 * check must not change what the protocol does, and must hold whatever a peer
 * sends.
 */
#ifndef BASE_RULE_H
#define BASE_RULE_H

#include "base/base.h"

/* Call a function of check.c. Without slow assertions, this is dead code. */
#define CHECK_RULES(call) ASSERT_SLOW(((call), true))

/* A failure prints the file, and with it the README that has the number. */
#define ASSERT_RULE(number, condition)                                         \
    ASSERT_SLOW((condition) ||                                                 \
                (base_assert_failed(__FILE__, __LINE__,                        \
                                    "rule " #number ": " #condition),          \
                 false))

#endif
