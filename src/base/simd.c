#include "base/simd.h"

#ifdef __x86_64__
bool
simd_has_avx2(void)
{
    return __builtin_cpu_supports("avx2");
}
#endif
