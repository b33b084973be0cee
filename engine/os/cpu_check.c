/* cpu_check.c: ends the program with a message on an x86 CPU that lacks instructions which it uses.
 *
 * The constructors of DPDK's libraries use them before main(). The dynamic linker calls the
 * functions of a program's .preinit_array before any constructor, so the check is one of these. It
 * calls no other code of the program, which may use the instructions too.
 */
#include "engine/base/fault.h"

#include <cpuid.h>
#include <string.h>
#include <unistd.h>

#define ON_ANY_CPU [[gnu::target("no-sse3,no-popcnt,no-cx16")]]

/* Of x86-64-v2, with their bits in ECX of CPUID's leaf 1. */
static const struct {
    const char *name;
    unsigned bit;
} needed[] = {
    {" SSE3", bit_SSE3},     {" SSSE3", bit_SSSE3},   {" SSE4.1", bit_SSE4_1},
    {" SSE4.2", bit_SSE4_2}, {" POPCNT", bit_POPCNT}, {" CMPXCHG16B", bit_CMPXCHG16B},
};

ON_ANY_CPU static void say(const char *text)
{
    ssize_t written = write(STDERR_FILENO, text, strlen(text));
    (void)written; /* The exit code remains. */
}

ON_ANY_CPU static void check_cpu(void)
{
    unsigned eax = 0;
    unsigned ebx = 0;
    unsigned ecx = 0;
    unsigned edx = 0;
    bool lacks_any = false;
    __cpuid(1, eax, ebx, ecx, edx);
    for (size_t i = 0; i < sizeof needed / sizeof needed[0]; i++) {
        if ((ecx & needed[i].bit) == 0) {
            say(lacks_any ? "," : "thole: this CPU lacks");
            say(needed[i].name);
            lacks_any = true;
        }
    }
    if (lacks_any) {
        say(". thole and DPDK need x86-64-v2. In a virtual machine, give the guest the host's CPU "
            "model: `-cpu host` for QEMU with KVM, or `-cpu max` without it.\n");
        _exit(FAULT_ENVIRONMENT);
    }
}

[[gnu::used, gnu::section(".preinit_array")]] static void (*const first_call)(void) = check_cpu;
