# One Makefile for all; the local.mk fragments add programs and tests.
#
#   make              src/kula-server, src/kula-ctl
#   make check        every test that takes seconds: unit, sim, fuzz corpora,
#                     process, compatibility
#   make check-core   of those, the programs: unit, sim, fuzz corpora
#   make check-servers   of those, the scripts: tests of real servers
#   make check-unsanitized  the tests that utils/test runs in its gcc build
#   make check-sanitize  for a build with AddressSanitizer
#   make check-threads   for a build with ThreadSanitizer
#   make check-bugs   the simulator must find planted bugs
#   make check-debian the installation instructions on minimal Debian 12 and 13
#   make check-container  the image, with real container runtimes
#   make check-emulated  for a cross build: unit tests and a mixed ring
#   make check-long   long versions: more seeds, longer streams
#   make profiled     a profile-guided build, in place of `make`
#   make deb          the Debian package, in the build folder
#   make archive      the programs with their libraries, for any Linux
#   make lint         layers, symbols, cycles, format, static analysis, scripts
#   make compile_commands.json   for clangd and editors
#
# What a fragment may add to:
#   check_PROGRAMS       test programs, built and run by make check
#   check_helpers        built for make check (named in EXTRA_PROGRAMS too),
#                        run by the scripts
#   check_scripts        executable test scripts, run by make check
#   unsanitized_programs of check_PROGRAMS, those that are slow under a sanitizer
#                        and read no outside input that others do not cover
#   sanitize_scripts     of check_scripts, what make check-sanitize runs besides
#                        programs and pytest cases marked `sanitize`
#   thread_tests         programs and scripts that make check-threads runs
#   check_long_scripts   what make check-long runs
# tests/README describes how a test reports its cases.

ACLOCAL_AMFLAGS = -I deps/m4

# Header dependencies. Automake's own tracking starts several more processes for
# each file, both in configure and in make.
DEFS = -MD -MP
built := $(shell find src tests utils redis-compat \
	-name logs -prune -o -name node_modules -prune -o \
	-name '*.[do]' -type f -print 2>/dev/null)
depfiles = $(filter %.d,$(built))

# Warnings stand in the CPPFLAGS, which a target can replace: test programs are
# spared some that Criterion's macros cannot meet, and optimisation across files.
AM_CPPFLAGS = -I$(top_srcdir)/src $(KULA_DEFINES) \
	-DKULA_VERSION='"$(PACKAGE_VERSION)"' \
	$(XXHASH_CFLAGS) $(LZ4_CFLAGS) $(JEMALLOC_CFLAGS) $(LIBURING_CFLAGS) \
	$(CRYPTO_CFLAGS) $(SSL_CFLAGS) $(LUA_CFLAGS) $(LZF_CFLAGS) \
	$(JSON_CFLAGS) $(ZSTD_CFLAGS) \
	$(WARN_STRICT) $(LTO_FLAGS)
AM_CFLAGS = $(KULA_BASE_CFLAGS)
AM_LDFLAGS = $(KULA_LDFLAGS) $(NO_LTO_FLAGS)
OUTSIDE_LIBS = $(LIBURING_LIBS) $(LZ4_LIBS) \
	$(JEMALLOC_LIBS) $(SSL_LIBS) $(CRYPTO_LIBS) $(LUA_LIBS) $(LZF_LIBS) \
	$(JSON_LIBS) $(ZSTD_LIBS) $(STEMMER_LIBS) -lm
KULA_LIBS = src/libkulaos.a src/libkula.a $(OUTSIDE_LIBS)
CHECKED_LIBS = src/libkulaos.a tests/libchecked.a $(OUTSIDE_LIBS)
LDADD = $(KULA_LIBS)

TEST_CPPFLAGS = -I$(top_srcdir)/src -I$(top_srcdir)/tests $(KULA_DEFINES) \
	-DKULA_VERSION='"$(PACKAGE_VERSION)"' \
	$(XXHASH_CFLAGS) $(LZ4_CFLAGS) $(JEMALLOC_CFLAGS) $(LIBURING_CFLAGS) \
	$(CRYPTO_CFLAGS) $(SSL_CFLAGS) $(LUA_CFLAGS) $(LZF_CFLAGS) \
	$(JSON_CFLAGS) \
	$(CRITERION_CFLAGS) $(HIREDIS_CFLAGS) $(WARN_TEST)
TEST_LDADD = $(CHECKED_LIBS) $(CRITERION_LIBS) $(HIREDIS_LIBS)
# For programs of tests/ without Criterion.
PLAIN_LDADD = $(CHECKED_LIBS) $(HIREDIS_LIBS)

bin_PROGRAMS = src/kula-server
noinst_LIBRARIES = src/libkula.a src/libkulaos.a
noinst_PROGRAMS =
check_PROGRAMS =
EXTRA_PROGRAMS =
CLEANFILES = $(depfiles)
dist_man_MANS = utils/kula-server.1 utils/kula.conf.5
dist_doc_DATA = README COPYING utils/autoscale-local
check_helpers =
check_scripts =
sanitize_scripts =
unsanitized_programs = $(filter-out tests/unit/store/retraining, \
	$(filter $(thread_tests),$(check_PROGRAMS)))
thread_tests =
check_long_scripts =

# Every C file under src/ is built, so a new one needs no entry anywhere.
all_sources := $(sort $(shell cd $(top_srcdir) && \
	find src -mindepth 2 -name '[a-z]*.c'))
generated = src/system/admin/embedded.c src/ctl/manual_lines.c \
	src/ctl/setup/scripts.c
found = $(patsubst %.c,%.o,$(filter-out $(generated),$(all_sources)))
ctl_OBJECTS = $(filter src/ctl/%,$(found))
system_OBJECTS = $(filter src/system/%,$(found))
pure_OBJECTS = $(filter-out $(ctl_OBJECTS) $(system_OBJECTS),$(found))
object_folders = $(addsuffix .made,$(sort $(dir $(found))))
MOSTLYCLEANFILES = $(found) $(object_folders) src/*.sources

$(found): | $(object_folders)
$(object_folders):
	@$(MKDIR_P) $(@D) && : >$@

# Named after the list, so that removing a source also rebuilds the libraries.
sources_stamp := src/$(firstword $(shell echo $(found) | cksum)).sources
$(sources_stamp):
	@$(MKDIR_P) src && rm -f src/*.sources && : >$@

# Only the objects that print the commit are compiled again when it changes.
commit := $(or $(KULA_COMMIT),$(shell $(top_srcdir)/utils/revision commit))
commit_stamp := src/$(or $(commit),unknown).commit
MOSTLYCLEANFILES += src/*.commit
$(commit_stamp):
	@$(MKDIR_P) src && rm -f src/*.commit && : >$@
src/main.o src/ctl/options.o: $(commit_stamp)
src/main.o src/ctl/options.o: AM_CPPFLAGS += \
	$(if $(commit),-DKULA_COMMIT='"$(commit)"')

src_libkula_a_SOURCES =
src_libkula_a_LIBADD = $(pure_OBJECTS)
src_libkula_a_DEPENDENCIES = $(pure_OBJECTS) $(sources_stamp)
src_libkulaos_a_LIBADD = $(system_OBJECTS)
src_libkulaos_a_DEPENDENCIES = $(system_OBJECTS) $(sources_stamp)
src_kula_server_SOURCES = src/main.c
src_kula_server_LDFLAGS = $(KULA_LDFLAGS) $(LTO_FLAGS)

# Test programs have the slow assertions in every build. Only the C files that
# contain one are compiled a second time, so KULA_CHECKED must change no type.
slow_sources := $(if $(findstring KULA_CHECKED,$(KULA_DEFINES)),, \
	$(shell cd $(top_srcdir) && grep -lE 'ASSERT_(SLOW|RULE)|CHECK_RULES' \
	$(pure_OBJECTS:.o=.c)))
checked_objects = $(patsubst %.c,tests/checked/%.o,$(slow_sources))
checked_library = $(checked_objects) \
	$(filter-out $(slow_sources:.c=.o),$(pure_OBJECTS))
MOSTLYCLEANFILES += $(checked_objects)

tests/checked/%.o: %.c
	$(AM_V_CC)$(MKDIR_P) $(@D) && $(COMPILE) -DKULA_CHECKED -c -o $@ $<

EXTRA_LIBRARIES = tests/libchecked.a
CLEANFILES += $(EXTRA_LIBRARIES)
tests_libchecked_a_SOURCES =
tests_libchecked_a_LIBADD = $(checked_library)
tests_libchecked_a_DEPENDENCIES = $(checked_library) $(sources_stamp)

include src/system/admin/local.mk
include src/ctl/local.mk
include tests/unit/base/local.mk
include tests/unit/config/local.mk
include tests/unit/version/local.mk
include tests/unit/ring/local.mk
include tests/unit/diagnosis/local.mk
include tests/unit/resp/local.mk
include tests/unit/bus/local.mk
include tests/unit/log/local.mk
include tests/unit/object/local.mk
include tests/unit/types/local.mk
include tests/unit/query/local.mk
include tests/unit/index/local.mk
include tests/unit/rdb/local.mk
include tests/unit/store/local.mk
include tests/unit/persist/local.mk
include tests/unit/pubsub/local.mk
include tests/unit/member/local.mk
include tests/unit/replication/local.mk
include tests/unit/topology/local.mk
include tests/unit/coord/local.mk
include tests/unit/command/local.mk
include tests/unit/script/local.mk
include tests/unit/session/local.mk
include tests/unit/node/local.mk
include tests/unit/os/local.mk
include tests/unit/admin/local.mk
include tests/sim/local.mk
include tests/model/local.mk
include tests/fuzz/local.mk
include tests/process/local.mk
include tests/system/local.mk
include utils/local.mk
include utils/bench/local.mk
include utils/docs/local.mk
include redis-compat/local.mk

-include $(depfiles)
$(depfiles): ;
# Without its list of headers, an object may be out of date.
untracked_objects = $(filter-out %.d $(depfiles:.d=.o),$(built))
.PHONY: untracked
$(untracked_objects): untracked

# ---- tests ---------------------------------------------------------------

RUN_TESTS = KULA_TOP_SRCDIR='$(abs_top_srcdir)' \
	KULA_TOP_BUILDDIR='$(abs_top_builddir)' \
	$(top_srcdir)/tests/run $(RUN_FLAGS) $(addprefix --unbuilt=,$(unbuilt))

if !HAVE_CRITERION
unbuilt = $(foreach program,$(check_PROGRAMS),$(if $(findstring TEST_LDADD, \
	$(value $(subst /,_,$(program))_LDADD)),$(program)))
endif

# $(call from_GATE,TESTS): TESTS in that gate of utils/test and in longer ones.
from_ci = $(if $(filter 1,$(KULA_QUICK)),,$(1))
from_full = $(if $(filter 1,$(KULA_FULL)),$(1))
from_release = $(if $(filter 1,$(KULA_RELEASE)),$(1))

quick_scripts = tests/system/% tests/process/test_config.py \
	tests/process/test_process.py tests/process/test_save.py \
	tests/process/test_log.py tests/process/test_ring.py \
	redis-compat/run-differ-ring redis-compat/run-clients-ring \
	redis-compat/check-score
scripts = $(filter $(quick_scripts),$(check_scripts)) \
	$(call from_ci,$(filter-out tests/sim/ordered_log_short,$(check_scripts))) \
	$(call from_full,$(check_scripts))
# Before --full, a swarm or a fuzz corpus runs in one build only. The exception
# is ring_swarm, which runs few seeds under a sanitizer.
plain_programs = $(filter tests/unit/% %_stories %_sweep,$(check_PROGRAMS)) \
	$(call from_ci,$(unsanitized_programs) tests/sim/ring_swarm) \
	$(call from_full,$(check_PROGRAMS))
sanitize_programs = $(filter-out $(unsanitized_programs),$(check_PROGRAMS)) \
	$(call from_full,$(filter-out tests/sim/%,$(check_PROGRAMS))) \
	$(call from_release,$(check_PROGRAMS))

# Optimising instrumented code takes five times as long as compiling it. If
# CFLAGS has no -O, only the code in which tests spend their time is optimised.
hot_folders = base bus ring redis/resp \
	$(addprefix storage/,version log object types store persist) \
	$(addprefix cluster/,replication member topology)
hot_objects = $(foreach folder,$(hot_folders),src/$(folder)/%.o)
$(hot_objects) $(addprefix tests/checked/,$(hot_objects)) src/config/line.o \
	tests/support/%.o: AM_CFLAGS += -O1

thread_programs = $(filter $(check_PROGRAMS) $(check_helpers), \
	$(thread_tests) $(check_helpers))

check-programs: $(filter-out $(unbuilt),$(check_PROGRAMS)) $(check_helpers)
server-programs: $(bin_PROGRAMS) $(check_helpers)
unsanitized-programs: $(filter-out $(unbuilt),$(plain_programs))
sanitize-programs: server-programs $(filter-out $(unbuilt),$(sanitize_programs))
thread-programs: $(bin_PROGRAMS) $(thread_programs)

check-local: src/kula-server $(check_helpers)
	@$(RUN_TESTS) $(check_PROGRAMS) $(scripts)

check-servers: server-programs
	@$(RUN_TESTS) --kind=servers $(scripts)

check-unsanitized: server-programs unsanitized-programs
	@$(RUN_TESTS) $(plain_programs) $(scripts)

check-core: check-programs
	@$(RUN_TESTS) $(check_PROGRAMS)

# The long cases of the slow programs run under a sanitizer only for a release.
# age_swarm stays short even then, since its ten years would take an hour.
shortened = $(if $(call from_release,1),tests/sim/age_swarm, \
	$(unsanitized_programs) $(filter tests/sim/%,$(check_PROGRAMS)))

check-sanitize: sanitize-programs
	@$(RUN_TESTS) --marker=sanitize $(addprefix --short=,$(shortened)) \
	    $(sanitize_programs) $(sanitize_scripts) \
	    $(filter tests/system/%,$(check_scripts))

# For a build with CC=clang-22, --enable-coverage and --enable-checked. Counting
# makes the programs several times slower, so this runs the first gate's tests,
# and a failed one does not prevent the report.
coverage:
	@rm -rf counts && mkdir counts
	-@KULA_QUICK=1 $(MAKE) --no-print-directory check-unsanitized
	@llvm-profdata-22 merge -sparse -o counts/all.profdata counts/*.profraw
	@llvm-cov-22 report -instr-profile counts/all.profdata \
	    -show-region-summary=false -show-branch-summary=false \
	    src/kula-server -object src/kula-ctl $(top_srcdir)/src

check-bugs: check-programs
	@KULA_TEST_TIMEOUT=7200 $(RUN_TESTS) tests/sim/check-bugs

check-threads: thread-programs
	@$(RUN_TESTS) $(thread_tests)

# For a cross build. KULA_EMULATOR is the path of its qemu-user, and KULA_SERVER
# a server for this machine.
unit_programs = $(filter tests/unit/%,$(check_PROGRAMS))
CLEANFILES += emulated_exec.so

emulated_exec.so: $(top_srcdir)/tests/support/emulated_exec.c
	$(AM_V_CC)$(CC) $(KULA_DEFINES) $(WARN_TEST) -shared -fPIC -o $@ $<

emulated-programs: $(bin_PROGRAMS) $(unit_programs) emulated_exec.so

check-emulated: emulated-programs
	@KULA_FULL=0 KULA_TEST_TIMEOUT=3600 \
	QEMU_SET_ENV='LD_PRELOAD=$(abs_top_builddir)/emulated_exec.so' \
	$(RUN_TESTS) $(unit_programs) $(emulated_tests)

check-long: src/kula-server check-programs
	@KULA_TEST_TIMEOUT=7200 $(RUN_TESTS) --serial $(check_long_scripts)

lint: all
	@KULA_TOP_BUILDDIR='$(abs_top_builddir)' CC='$(CC)' \
	$(top_srcdir)/utils/lint/all $(RUN_FLAGS)

all_objects = $(sort $(foreach name,$(filter %_OBJECTS,$(.VARIABLES)),$($(name))))
CLEANFILES += compile_commands.json

compile_commands.json: Makefile $(sources_stamp)
	$(AM_V_GEN)$(MAKE) -n V=1 'untracked_objects=$$(all_objects)' \
	    all-am check-programs | \
	    $(top_srcdir)/utils/lint/compile-commands >$@.new && mv $@.new $@

clean-local:
	rm -rf tests/logs counts

.PHONY: check-programs thread-programs check-core check-sanitize \
	server-programs unsanitized-programs check-servers check-unsanitized \
	sanitize-programs check-bugs check-threads check-long lint \
	emulated-programs check-emulated coverage

# ---- by profile ----------------------------------------------------------

# Build a server that counts its branches, run utils/bench/exercise on it, and
# build again with those counts. This needs gcc. `make deb`, `make archive` and
# `make install` then take that build.
#
# The counters are placed before link-time optimisation, so the first build
# saves its time. Code that never ran is optimised as usual. Code that ran but
# is not hot is optimised for size, so nearly all of it must count as hot.
# With counts, gcc copies paths that cannot run, and warns of overflows on them.
# The other builds keep those warnings.
COUNTING = -fprofile-generate -fprofile-update=prefer-atomic -g0
COUNTED = -fprofile-use -fprofile-partial-training -fprofile-correction \
	--param=hot-bb-count-ws-permille=999 -fno-plt -Wno-missing-profile \
	-Wno-stringop-overflow -Wno-stringop-overread

profiled:
	@$(MAKE) mostlyclean
	@$(MKDIR_P) src utils
	@find src utils -name '*.gcda' -exec rm -f {} +
	@$(MAKE) CFLAGS='$(CFLAGS) $(COUNTING)' LTO_FLAGS= \
	    src/kula-server src/kula-ctl utils/bench/kula-load
	KULA_SERVER='$(abs_top_builddir)/src/kula-server' \
	KULA_CTL='$(abs_top_builddir)/src/kula-ctl' \
	KULA_LOAD='$(abs_top_builddir)/utils/bench/kula-load' \
	    $(top_srcdir)/utils/bench/exercise
	@$(MAKE) mostlyclean
	@$(MAKE) CFLAGS='$(CFLAGS) $(COUNTED)' all

.PHONY: profiled

# ---- archive -------------------------------------------------------------

archive: all
	@CC='$(CC)' $(top_srcdir)/utils/archive/build $(PACKAGE_VERSION) .

CLEANFILES += kula-*-linux-*.tar.gz kula-*-linux-*.tar.gz.sha256

.PHONY: archive

# ---- tarball -------------------------------------------------------------

# All files that git knows or would take; MANIFEST is that list for a tarball
# that is made from a tarball.
dist-hook:
	@cd $(srcdir) && \
	if test -e .git; then \
	    git -c safe.directory='*' ls-files --cached --others \
	        --exclude-standard; \
	else \
	    cat MANIFEST; \
	fi >'$(abs_top_builddir)/MANIFEST.new'
	@while read -r file; do \
	    test -f "$(srcdir)/$$file" || continue; \
	    $(MKDIR_P) "$(distdir)/$$(dirname "$$file")" && \
	    cp -p "$(srcdir)/$$file" "$(distdir)/$$file" || exit 1; \
	done <MANIFEST.new
	@rm -f '$(distdir)/.revision' && \
	    $(top_srcdir)/utils/revision >'$(distdir)/.revision'
	@cp MANIFEST.new '$(distdir)/MANIFEST' && rm -f MANIFEST.new
