/*
 * library_check.h - test the Lua library that this process has loaded.
 *
 * luaH_getnum() subtracts 1 from an int key, which is undefined for -2^31
 * (CVE-2025-46817). A script reaches that with `t[-2^31]`, so no check of
 * arguments can help. Whether it is safe depends on how the library was
 * compiled, and the library can be replaced after Kula was built.
 */
#ifndef REDIS_SCRIPT_LIBRARY_CHECK_H
#define REDIS_SCRIPT_LIBRARY_CHECK_H

#include "base/base.h"

/* Return true if tables treat the key -2^31 like any other. A faulty library
 * may crash instead, so call it before any client can connect. */
bool library_check_tables(void);

#endif
