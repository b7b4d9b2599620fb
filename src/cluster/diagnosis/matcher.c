#include "cluster/diagnosis/matcher.h"

#include <string.h>

bool
matcher_blames_certificate(const char *error)
{
    return strstr(error, "certificate") != NULL;
}

bool
matcher_is_expiry(const char *error)
{
    return error != NULL && strstr(error, "certificate has expired") != NULL;
}

bool
matcher_is_wrong_host(const char *error)
{
    return strstr(error, "hostname mismatch") != NULL;
}
