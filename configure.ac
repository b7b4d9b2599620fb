dnl Kula's build. autoreconf -fi makes ./configure from this; nothing that is
dnl generated is kept in git. `./configure --help` lists the switches.
AC_PREREQ([2.71])
AC_INIT([kula],[2.0.0])
AC_CONFIG_SRCDIR([src/base/base.h])
AC_CONFIG_AUX_DIR([deps/build-aux])
AC_CONFIG_MACRO_DIRS([deps/m4])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects no-define dist-xz no-dist-gzip
                  tar-pax nostdinc no-dependencies -Wno-syntax])
AM_SILENT_RULES([yes])
AM_MAINTAINER_MODE([enable])

dnl ---- switches ----------------------------------------------------------
AC_ARG_ENABLE([sanitize],
  [AS_HELP_STRING([--enable-sanitize=LIST],
    [build with sanitizers: address,undefined or thread; without jemalloc])],
  [], [enable_sanitize=no])
AC_ARG_ENABLE([coverage],
  [AS_HELP_STRING([--enable-coverage],
    [count which lines run; with clang, see `make coverage'])],
  [], [enable_coverage=no])
AC_ARG_ENABLE([fuzz],
  [AS_HELP_STRING([--enable-fuzz],
    [build the libFuzzer targets of tests/fuzz (clang)])],
  [], [enable_fuzz=no])
AC_ARG_ENABLE([werror],
  [AS_HELP_STRING([--enable-werror], [a warning ends the build])],
  [], [enable_werror=no])
AC_ARG_ENABLE([checked],
  [AS_HELP_STRING([--enable-checked],
    [also compile in the slow assertions (ASSERT_SLOW)])],
  [], [enable_checked=no])
AC_ARG_ENABLE([lto],
  [AS_HELP_STRING([--disable-lto],
    [optimise each file by itself: builds faster, runs slower])],
  [], [enable_lto=yes])
AC_ARG_WITH([systemdsystemunitdir],
  [AS_HELP_STRING([--with-systemdsystemunitdir=DIR],
    [where the systemd unit goes @<:@PREFIX/lib/systemd/system@:>@])],
  [], [with_systemdsystemunitdir='${prefix}/lib/systemd/system'])

AS_IF([test "x$with_systemdsystemunitdir" = xno],
  [with_systemdsystemunitdir=])

AS_IF([test "x$enable_sanitize" = xyes],
  [enable_sanitize=address,undefined])

dnl ---- compiler and tools ------------------------------------------------
: ${CFLAGS="-O3 -g"}
AC_PROG_CC
AC_MSG_CHECKING([whether $CC is recent enough])
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[
#if __GNUC__ < 16 && __clang_major__ < 22
#error too old
#endif]])], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no])
  AC_MSG_ERROR([GCC 16 or clang 22 is needed; name it with CC=, or put it in PATH])])
AM_PROG_AR
AC_PROG_RANLIB
AC_SUBST([ARFLAGS], [cr])
AC_PROG_LN_S
AC_PROG_INSTALL
AC_PROG_MKDIR_P
PKG_PROG_PKG_CONFIG([0.29])
AS_IF([test -z "$PKG_CONFIG"], [AC_MSG_ERROR([pkg-config is needed])])

dnl ---- flags, each tried -------------------------------------------------
KULA_BASE_CFLAGS="-std=c23 -pthread"
dnl The source clears unions with {0}. Without the flag, GCC clears only their
dnl first member. clang always clears all bytes.
KULA_TRY_FLAGS([KULA_BASE_CFLAGS], [
  -fzero-init-padding-bits=unions -fno-common "-fmacro-prefix-map=$srcdir/="])

KULA_TRY_FLAGS([WARN_TEST], [
  -Wall -Wextra -Wpedantic -Wstrict-prototypes -Wold-style-definition
  -Wpointer-arith -Wundef -Wformat=2 -Wimplicit-fallthrough])
dnl Integer constants are enums here. clang's -Wconversion would reject them
dnl in floating-point arithmetic.
KULA_TRY_FLAGS([WARN_STRICT], [
  -Wshadow -Wconversion -Wmissing-prototypes -Wcast-qual -Wwrite-strings -Wvla
  -Wswitch-enum -Wnull-dereference -Wdouble-promotion
  -Wduplicated-cond -Wlogical-op -Wcast-align=strict
  -Wno-enum-float-conversion])
AS_IF([test "x$enable_werror" = xyes], [WARN_TEST="$WARN_TEST -Werror"])
WARN_STRICT="$WARN_TEST $WARN_STRICT"

sanitize=$enable_sanitize
AS_IF([test "x$enable_fuzz" = xyes], [
  AS_IF([test "x$sanitize" = xno], [sanitize=address,undefined])
  KULA_TRY_FLAGS([FUZZ_CFLAGS], [-fsanitize=fuzzer-no-link])
  AS_IF([test -z "$FUZZ_CFLAGS"],
    [AC_MSG_ERROR([--enable-fuzz needs clang with libFuzzer (CC=clang-22)])])
  KULA_BASE_CFLAGS="$KULA_BASE_CFLAGS $FUZZ_CFLAGS"
])

AS_IF([test "x$sanitize" = xno], [
  KULA_TRY_FLAGS([KULA_BASE_CFLAGS], [
    -fstack-protector-strong "-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2"])
  KULA_TRY_LINK_FLAGS([KULA_LDFLAGS], [
    -Wl,-z,relro -Wl,-z,now -Wl,--as-needed -Wl,--build-id])
  dnl Distributions make this the default, but GCC's own build does not.
  AC_CHECK_DECL([__PIE__], [], [
    KULA_TRY_FLAGS([KULA_BASE_CFLAGS], [-fPIE])
    KULA_TRY_LINK_FLAGS([KULA_LDFLAGS], ["-fPIE -pie"])])
], [
  KULA_TRY_LINK_FLAGS([SANITIZE_FLAGS], ["-fsanitize=$sanitize"])
  AS_IF([test -z "$SANITIZE_FLAGS"],
    [AC_MSG_ERROR([$CC cannot do -fsanitize=$sanitize])])
  KULA_TRY_FLAGS([SANITIZE_FLAGS], [
    -fno-omit-frame-pointer -fno-sanitize-recover=all])
  KULA_BASE_CFLAGS="$KULA_BASE_CFLAGS $SANITIZE_FLAGS"
  KULA_LDFLAGS="$SANITIZE_FLAGS"
])
AS_IF([test "x$enable_coverage" = xyes], [
  dnl Tests kill their servers, and gcov writes its counts only at the exit.
  dnl clang can keep them in a mapped file, one for each program.
  AS_CASE([$($CC --version)], [*clang*], [
    counting="-fprofile-instr-generate=$PWD/counts/%c%m.profraw"
    KULA_BASE_CFLAGS="$KULA_BASE_CFLAGS -fcoverage-mapping -Qunused-arguments \
-fprofile-update=atomic -mllvm -runtime-counter-relocation"
  ], [counting=--coverage])
  KULA_BASE_CFLAGS="$KULA_BASE_CFLAGS $counting"
  KULA_LDFLAGS="$KULA_LDFLAGS $counting"
])

KULA_DEFINES="-D_GNU_SOURCE"
AS_IF([test "x$enable_checked" = xyes],
  [KULA_DEFINES="$KULA_DEFINES -DKULA_CHECKED"])

dnl ---- libraries (deps/table has the same least versions) -----------------
PKG_CHECK_MODULES([XXHASH], [libxxhash >= 0.8.0])
PKG_CHECK_MODULES([LZ4], [liblz4 >= 1.9.0])
PKG_CHECK_MODULES([ZSTD], [libzstd >= 1.5.0])
dnl zstd allows its advanced interface only in a static link. The symbols stay
dnl private, because libcrypto may load a shared libzstd of another version.
ZSTD_LIBS="-Wl,-Bstatic $ZSTD_LIBS -Wl,-Bdynamic -Wl,--exclude-libs,libzstd.a"
kula_saved_libs=$LIBS
LIBS="$ZSTD_LIBS -pthread $LIBS"
AC_CHECK_FUNC([ZSTD_createCCtx_advanced], [],
  [AC_MSG_ERROR([cannot link the static library libzstd.a; see deps/table])])
LIBS=$kula_saved_libs
PKG_CHECK_MODULES([LZF], [liblzf >= 3.6])
PKG_CHECK_MODULES([CRYPTO], [libcrypto >= 3.0])
PKG_CHECK_MODULES([SSL], [libssl >= 3.0])
PKG_CHECK_MODULES([LUA],
  [lua5.1 >= 5.1.5 lua5.1-cjson >= 2.1.0 lua5.1-bitop >= 1.0.2])
PKG_CHECK_MODULES([JSON], [jansson >= 2.14 libpcre2-8 >= 10.34])
PKG_CHECK_MODULES([HTTP], [libevent_extra >= 2.1.12 libevent_openssl libevent_core])
dnl libstemmer has no pkg-config file.
AC_CHECK_LIB([stemmer], [sb_stemmer_new], [AC_SUBST([STEMMER_LIBS], [-lstemmer])],
  [AC_MSG_ERROR([cannot link libstemmer; see deps/table])])
use_jemalloc=no
AS_IF([test "x$sanitize" = xno], [
  PKG_CHECK_MODULES([JEMALLOC], [jemalloc >= 5.0.0])
  use_jemalloc=yes
  KULA_DEFINES="$KULA_DEFINES -DKULA_JEMALLOC"
])
PKG_CHECK_MODULES([LIBURING], [liburing >= 2.3])
PKG_CHECK_MODULES([HIREDIS], [hiredis >= 0.14.0])

dnl Only the unit tests need Criterion.
PKG_CHECK_MODULES([CRITERION], [criterion >= 2.4.0],
  [use_criterion=yes], [use_criterion=no])
dnl See tests/support/case.h.
KULA_TRY_LINK_FLAGS([CRITERION_LIBS], [
  -Wl,--export-dynamic-symbol=mbedtls_x509_crt_parse_file
  -Wl,--export-dynamic-symbol=mbedtls_x509_crt_parse_path])

dnl Optimising across files saves a tenth of the processor time.
dnl Tests are many programs that each link the libraries: for them the objects
dnl hold ordinary code as well. clang has no such plugin, and does without.
AS_IF([test "x$enable_lto$sanitize$enable_coverage$GCC" = xyesnonoyes], [
  KULA_TRY_LINK_FLAGS([LTO_FLAGS], ["-flto=auto -fuse-linker-plugin"])
  AS_IF([test "x$use_criterion" = xyes && test -n "$LTO_FLAGS"], [
    KULA_TRY_LINK_FLAGS([LTO_FLAGS], [-ffat-lto-objects])
    KULA_TRY_LINK_FLAGS([NO_LTO_FLAGS], [-fno-lto])
  ])
])
AS_IF([test -n "$LTO_FLAGS"], [use_lto=yes], [use_lto=no])

AM_CONDITIONAL([FUZZ], [test "x$enable_fuzz" = xyes])
AM_CONDITIONAL([HAVE_CRITERION], [test "x$use_criterion" = xyes])

AC_ARG_VAR([KULA_COMMIT], [the commit that --version names (default: ask git)])
AC_SUBST([KULA_BASE_CFLAGS])
AC_SUBST([KULA_LDFLAGS])
AC_SUBST([KULA_DEFINES])
AC_SUBST([LTO_FLAGS])
AC_SUBST([NO_LTO_FLAGS])
AC_SUBST([WARN_STRICT])
AC_SUBST([WARN_TEST])
AC_SUBST([systemdsystemunitdir], [$with_systemdsystemunitdir])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT

AC_MSG_NOTICE([
  $PACKAGE_NAME $PACKAGE_VERSION
    compiler      $CC $CFLAGS
    prefix        $prefix
    jemalloc      $use_jemalloc
    across files  $use_lto (optimisation)
    sanitizers    $sanitize
    coverage      $enable_coverage
    fuzz targets  $enable_fuzz
    slow asserts  $enable_checked
    -Werror       $enable_werror
    criterion     $use_criterion (for make check)
])
