/*
 * sandbox.h - the global environment of scripts.
 */
#ifndef SCRIPT_SANDBOX_H
#define SCRIPT_SANDBOX_H

#include "script/vm.h"

/* Install sealed globals and libraries in a new state, inside vm_run(). */
void sandbox_install(lua_State *lua);

#endif
