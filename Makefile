# The front door. `make help` says what there is; CMake and Ninja do the work.
BUILD ?= build
ARGS ?=
JOBS ?= $(shell nproc)
SEEDS ?= $(if $(SEED),$(SEED)-$(SEED),1-500)
UNTIL ?= 60s
N ?= 5
TIER ?= $(if $(SUITES),all,quick)
LANES ?= 5
RUN_TESTS = BUILD=$(BUILD) build-venv/bin/python -m pytest -n $(LANES) --dist loadgroup --suites "$(SUITES)"
PREFIX ?= /usr/local
# Tests, tools and benchmarks find their Python packages there.
export PATH := $(CURDIR)/build-venv/bin:$(PATH)

.PHONY: build run install release deb tarball package-test test test-all stress test-redis docs sim fuzz mutants chaos bench bench-rest tidy clean help \
        setup setup-quick setup-tests
.DEFAULT_GOAL := build

setup:
	@tools/setup.sh build

setup-quick:
	@tools/setup.sh build quick

setup-tests:
	@tools/setup.sh build quick test

build: setup
	@test -f $(BUILD)/build.ninja || cmake -S . -B $(BUILD) -G Ninja
	@ninja -C $(BUILD) quorate

run: build
	@$(BUILD)/quorate demo $(ARGS)

# make install DESTDIR=/tmp/stage PREFIX=/usr
install: build
	@DESTDIR=$(DESTDIR) cmake --install $(BUILD) --prefix $(PREFIX)

# The program with profile-guided optimisation, in $(BUILD)/release.
release: setup
	@tools/release.sh $(BUILD)/release

# Packages are written to the build directory. With PROFILE=no they contain the ordinary build.
PACKAGED = $(if $(filter no,$(PROFILE)),$(BUILD),$(BUILD)/release)
PACKAGED_TARGET = $(if $(filter no,$(PROFILE)),build,release)

deb: $(PACKAGED_TARGET)
	@rm -f $(BUILD)/quorate_*.deb
	@cd $(PACKAGED) && cpack -G DEB -B $(abspath $(BUILD)) >cpack.log || { cat cpack.log; exit 1; }
	@ls $(BUILD)/quorate_*.deb

tarball: $(PACKAGED_TARGET)
	@tools/tarball.sh $(PACKAGED) $(BUILD)

# Both of them on a bare Debian in a directory: as root, with debootstrap.
package-test: setup-tests build
	@BUILD=$(BUILD) tests/release/package/run.py

# The quick tier, or whole suites: make test SUITES="unit chaos/kill9". tests/README.md describes the tiers.
test: $(if $(filter quick,$(TIER)),setup-quick,setup-tests) build
	@$(RUN_TESTS) --tier $(TIER)

# A second run on the same source leaves out what has passed, unless AGAIN=1.
test-all: setup-tests build
	@$(RUN_TESTS) --tier all $(if $(AGAIN),,--resume)

# make stress SUITES="engines/bank engines/upkeep" N=20: each suite N times, beside one busy process for each processor.
stress: setup-tests build
	@$(RUN_TESTS) --tier $(TIER) --repeat $(N) --busy $(JOBS)

# Redis's own test suite, fetched when it is first needed: make test-redis ARGS="--why type/hash"
test-redis: setup-tests build
	@BUILD=$(BUILD) tests/redis/suite.py $(ARGS)

# make sim SEEDS=1-100 UNTIL=30s; make sim SEED=42
sim: build
	@$(BUILD)/quorate sim --seeds $(SEEDS) --until $(UNTIL) --jobs $(JOBS) $(ARGS)

# Each fuzzer, five minutes; make fuzz FUZZ_SECONDS=20
fuzz: setup-tests
	@FUZZ_SECONDS=$${FUZZ_SECONDS:-300} tests/tooling/fuzz/run.sh

# make mutants ARGS="--rate read_without_lease". tests/README.md describes the rows of tests/tooling/mutants/known.txt.
mutants: setup-tests
	@tests/tooling/mutants/run.sh --kinds scenario,unit,suite $(ARGS)

# Kills, pauses and cuts of real processes, the long variants of what `make test-all` runs.
chaos: setup-tests build
	@LONG=1 $(RUN_TESTS) --suites chaos

# A quarter of an hour of throughput, then the latency aims of the tests. ARGS=--docs writes docs/reference/performance.md, too.
bench: setup-tests build $(PACKAGED_TARGET)
	@ninja -C $(BUILD) floor slow_disk >/dev/null
	@QUORATE_BIN=$(PACKAGED)/quorate SLOW_DISK_LIBRARY=$(abspath $(BUILD))/slow_disk.so bench/versus.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/large.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/etcd.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/kafka.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/s3.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/reactors.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/search.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/views.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/proxy.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/neighbours.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(PACKAGED)/quorate bench/nodes.py $(filter --docs,$(ARGS))
	@QUORATE_BIN=$(BUILD)/quorate bench/run.py $(ARGS)
	@QUORATE_BIN=$(BUILD)/quorate bench/slow_disk.py $(ARGS)
	@QUORATE_BIN=$(BUILD)/quorate bench/eventual.py
	@QUORATE_BIN=$(BUILD)/quorate bench/transactions.py
	@QUORATE_BIN=$(BUILD)/quorate bench/ledger.py $(ARGS)
	@BUILD=$(BUILD) bench/aims.py

# Ten minutes.
bench-rest: setup-tests build
	@QUORATE_BIN=$(BUILD)/quorate bench/idle.py --groups 2000
	@echo && QUORATE_BIN=$(BUILD)/quorate bench/memory.py

tidy: setup-tests build
	@tools/tidy.py $(BUILD)
	@web/build.py --lint

# What is written from the program's own tables.
docs: build
	@ninja -C $(BUILD) feature_docs_test >/dev/null && QUORATE_WRITE_DOCS=1 $(BUILD)/feature_docs_test >/dev/null 2>&1
	@BUILD=$(BUILD) tools/reference.py

clean:
	rm -rf build build-*

help:
	@echo "make build     build/quorate"
	@echo "make run       build, then a local cluster of three nodes (quorate demo; ARGS=... adds flags)"
	@echo "make install   to PREFIX (/usr/local), below DESTDIR if given"
	@echo "make release   the program with profile-guided optimisation, which the packages contain (unless PROFILE=no)"
	@echo "make deb       a Debian package; make tarball: an archive for any Linux with glibc 2.36"
	@echo "make package-test  both on a bare Debian in a directory"
	@echo "make test      a test of each feature; the last line counts (SUITES=\"unit ...\" for whole suites)"
	@echo "make test-all  every suite: fault runs, foreign suites, sanitizers, fuzzers, mutants, packages, other systems"
	@echo "make stress    SUITES, N times each, beside busy processors"
	@echo "make test-redis  how much of Redis's own test suite passes (ARGS=\"--why type/hash\")"
	@echo "make sim       the simulator (SEEDS=1-500 UNTIL=60s, or SEED=n)"
	@echo "make fuzz      every fuzzer, five minutes each (FUZZ_SECONDS=n)"
	@echo "make mutants   do the checkers find every planted mistake?"
	@echo "make chaos     kills, pauses and cuts of real processes, long"
	@echo "make bench     beside Redis and the floor, and reads beside a slow disk (ARGS=--docs: into docs/reference/performance.md)"
	@echo "make bench-rest  what three nodes at rest take, with 2,000 groups, and a key"
	@echo "make docs      write the generated parts of docs/reference from the program's tables"
	@echo "make tidy      house rules, linters and type checkers"
	@echo "make clean     remove what was built"
