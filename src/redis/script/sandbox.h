/*
 * sandbox.h - the global environment of scripts.
 */
#ifndef REDIS_SCRIPT_SANDBOX_H
#define REDIS_SCRIPT_SANDBOX_H

#include "redis/script/vm.h"

/* Install sealed globals and libraries in a new state, inside vm_run(). */
void sandbox_install(lua_State *lua);

#endif
