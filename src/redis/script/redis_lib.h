/*
 * redis_lib.h - the `redis` table. Its functions need a struct run as the
 * job's `self`.
 */
#ifndef REDIS_SCRIPT_REDIS_LIB_H
#define REDIS_SCRIPT_REDIS_LIB_H

#include "redis/script/vm.h"

/* Push a new table. */
void redis_lib_open(lua_State *lua);
/* Likewise for `os`. As in Redis, it has only clock(). */
void redis_lib_open_os(lua_State *lua);
/* The message handler for a run: note the place, and pass the error on. */
int redis_lib_locate_error(lua_State *lua);

#endif
