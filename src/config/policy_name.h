/*
 * policy_name.h - the values of maxmemory-policy, for the rules that override
 * it.
 */
#ifndef CONFIG_POLICY_NAME_H
#define CONFIG_POLICY_NAME_H

#include "base/bytes.h"

enum { POLICY_NAME_PREFIX_MAX = 64 }; /* bytes of a prefix in kula.conf */

const char *policy_name_of(uint32_t policy);
/* Return the policy, or -1. Ignores case. */
int policy_name_find(struct bytes name);

enum { POLICY_NAME_WARNING_BYTES = 256 };

/* Return true, with a printable warning, if a rule's prefix was
 * probably meant as a pattern. */
bool policy_name_warning(struct bytes prefix,
                         char out[POLICY_NAME_WARNING_BYTES]);

#endif
