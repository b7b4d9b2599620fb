/*
 * clock.h - the only place that reads the time.
 */
#ifndef SYSTEM_OS_PROCESS_CLOCK_H
#define SYSTEM_OS_PROCESS_CLOCK_H

#include "base/base.h"

#include <sys/types.h>

int64_t clock_mono_ms(void);
uint64_t clock_mono_us(void);
int64_t clock_boot_ms(void);  /* also counts while the machine is suspended */
uint64_t clock_wall_us(void); /* Unix time of the host; see node_wall_us() */
uint64_t clock_cpu_us(clockid_t which); /* 0 if its thread has ended */
/* Compares the cycle counter with the clock for some milliseconds; before
 * threads start. */
void clock_calibrate_ticks(void);

void clock_rest(uint32_t us); /* microseconds, or until a signal */

#endif
