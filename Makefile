# Each target sets up what it needs in a fresh clone; python3 >= 3.15 and make are enough.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
RUNTIME := $(VENV)/.runtime
READY := $(VENV)/.ready
INSTALL := $(BIN)/python -m pip install --quiet --disable-pip-version-check --no-compile $(if $(LOCK),--constraint $(LOCK)) --editable
SHARED ?= ../shared
TABLE ?= $(SHARED)/truth/fabric_performance/results.csv
MARKS ?= not slow
PYTEST := $(BIN)/python -m pytest -n auto --dist worksteal
# Without cached bytecode every process compiles gxsim and its dependencies again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: demo demo-gx test test-slow test-all check e2e e2e-clients bench bench-parts bench-scheduler docs site screenshots notebooks history validate fit swarm fuzz mutate remedies lock clean

# Prints a command as a user would type it, and runs it in the folder of the shop.
ASK = @echo; echo '$$ gxsim $(1)'; cd docs/example && '$(abspath $(BIN))/gxsim' $(1)

demo: $(BIN)/gxsim  ## a failure (exit code 1), its fix and a budget, for a shop on three nodes
	@echo "docs/example/shop.yaml is a shop on three nodes. What if one fails?"
	$(call ASK,lose worker-1 -f shop.yaml); test $$? = 1
	$(call ASK,lose worker-1 -f shop.yaml --scale shop/cart=2)
	$(call ASK,forecast -f shop.yaml --growth 5%/month --horizon 18mo)
	@echo
	@echo "For a real cluster, try 'gxsim survive -f gx' and 'gxsim survive -f gx/improved', or make demo-gx."

demo-gx: $(BIN)/gxsim  ## the bundled GX cluster misses its recovery targets, its redesign meets them, and it gets a plan for growth
	@echo "gx is a ledger and its API on four K3s nodes. Its targets: under 2m of downtime and 1m of lost writes."
	$(BIN)/gxsim survive -f gx --suite gx/suite --no-advise --no-score; test $$? = 1
	@echo
	@echo "gx/improved has the same nodes, with failover, second replicas and backups off the node."
	$(BIN)/gxsim survive -f gx/improved --suite gx/suite --no-advise --no-score
	@echo
	@echo "This is what gx must change and buy if its workloads grow by 5% a month."
	$(BIN)/gxsim forecast -f gx --growth 5%/month

test: $(READY)  ## the quick tests, which exercise every command
	GXSIM_FEW_EXAMPLES=$${GXSIM_FEW_EXAMPLES:-1} $(PYTEST) -m "$(MARKS)"

test-slow: $(READY)  ## the others: long recordings, most scenarios, the notebooks, more of the swarm
	$(PYTEST) -m slow

test-all: $(READY)  ## all tests, in one run, so that they share what they load
	GXSIM_FEW_EXAMPLES=0 $(PYTEST) --durations 25

check: $(READY)  ## lint, format, import layers, types
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/lint-imports --no-cache
	$(BIN)/mypy gxsim docs/json_schema.py
	$(BIN)/python docs/check_types.py

TRIALS = $(BIN)/python -m tests.e2e run --jobs $(or $(JOBS),2)

e2e: $(READY)  ## random trials against a real control plane; or SEEDS=0-39 JOBS=3, with QUESTION=size|headroom|fix, DENSE=1 or LOAD=1
	$(TRIALS) --seeds $(or $(SEEDS),0-9) $(if $(LOAD),--load) $(if $(QUESTION),--$(QUESTION)) $(if $(DENSE),--dense)
ifeq ($(SEEDS)$(LOAD)$(QUESTION)$(DENSE),)
	$(TRIALS) --seeds 0-1 --dense
	$(TRIALS) --seeds 0-1 --size
	$(TRIALS) --seeds 0-1 --headroom
	$(TRIALS) --seeds 0-3 --fix
	$(BIN)/python -m tests.e2e plan
endif

e2e-clients: $(READY)  ## real kubelets and clients, as root, in 15 minutes; or SEED=7 APPLICATIONS=4 MINUTES=20
	$(BIN)/python -m tests.e2e.clients $(if $(SEED),--seed $(SEED)) \
		$(if $(APPLICATIONS),--applications $(APPLICATIONS)) $(if $(MINUTES),--minutes $(MINUTES))

bench: $(READY)  ## the table of docs/development/benchmarks.md; or NODES=10,100, or ONLY=place
	@$(BIN)/python -m benchmarks.table $(if $(NODES),--nodes $(NODES)) $(if $(ONLY),--only '$(ONLY)')

bench-parts: $(READY)  ## single kernels and mechanisms, for tuning
	$(BIN)/python -m pytest benchmarks --benchmark-only --benchmark-columns=min,median,rounds -p no:xdist

bench-scheduler: $(READY)  ## placement beside the real kube-scheduler; or NODES=100
	@$(BIN)/python -m tests.e2e benchmark $(if $(NODES),--nodes $(NODES))

validate: $(READY)  ## replay every recording of the real components
	$(BIN)/gxsim validate tests/truth $(wildcard $(addprefix $(SHARED)/truth/,connectivity fabric_performance fault_trees))

fit: $(READY)  ## print the costs of a Fabric peer, fitted to published measurements; or TABLE=yours.csv
	$(BIN)/python benchmarks/fit_ledger.py $(TABLE)

swarm: $(READY)  ## 10 000 random clusters and fault schedules
	GXSIM_SWARM_SEEDS=10000 $(BIN)/python -m pytest tests/simulation/engine/test_swarm.py -n auto

fuzz: $(READY)  ## property tests on new examples, then 100 000 commands on mutated files (or EXAMPLES=1000, TIME=10m)
	$(PYTEST) -m hypothesis --hypothesis-profile random
	$(BIN)/python -m tests.support.fuzz $(if $(TIME),--time $(TIME)) $(if $(EXAMPLES),--examples $(EXAMPLES))

remedies: $(READY)  ## check the remedies against the Helm charts below CHARTS=FOLDER, and the CRDs in CRDS=FOLDER
	@ls '$(CHARTS)'/*/Chart.yaml > /dev/null 2>&1 || { echo 'Set CHARTS to a folder of unpacked charts.'; exit 2; }
	GXSIM_CHARTS='$(abspath $(CHARTS))' GXSIM_CRDS='$(abspath $(CRDS))' PATH="$$PATH:$(abspath .venv/kubernetes/bin)" \
		$(BIN)/python -m pytest -rs tests/analysis/fixes/remediation/test_remedy_charts.py \
		tests/analysis/fixes/migration/test_real_objects.py

mutate: $(READY)  ## 20 bugs in the lines changed since main; or SINCE=HEAD~3 PATHS=gxsim/kube COUNT=100 SEED=1 TESTS=tests
	@$(BIN)/python -m tests.mutate $(PATHS) $(if $(SINCE),--since '$(SINCE)') $(if $(COUNT),--count $(COUNT)) \
		$(if $(SEED),--seed $(SEED)) $(if $(TESTS),--tests $(TESTS))

docs: $(READY)  ## regenerate the reference pages and the output of the examples, then build the site
	$(BIN)/python docs/generate.py
	$(BIN)/python docs/examples.py
	$(MAKE) site

site: $(READY)  ## build the manual in docs/_build; a broken link is an error
	$(BIN)/sphinx-build --quiet --fail-on-warning --fresh-env docs docs/_build

screenshots: $(READY)  ## recreate the pictures of the manual; needs Chromium and JupyterLab
	$(BIN)/python docs/screenshots.py

notebooks: $(READY)  ## execute the notebooks and store their outputs
	$(BIN)/python notebooks/execute.py

history: $(READY)  ## replay the recorded incidents, and write scenarios/gx/overlays/history/README.md
	$(BIN)/python docs/incidents.py

lock:  ## update the versions that CI installs, after a change to the dependencies; UPGRADE=1 takes the newest. Needs uv
	uv pip compile --quiet --universal --python-version 3.15 --extra dev --no-header --no-annotate $(if $(UPGRADE),--upgrade) \
	  --output-file .ci/constraints.txt pyproject.toml

# The demos use any gxsim in .venv, such as the one that the README installs.
$(BIN)/gxsim:
	@$(MAKE) --no-print-directory $(RUNTIME)

$(RUNTIME): pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15) and "gxsim needs Python 3.15 or newer; set PYTHON=")'
	@echo "Setting up $(VENV) (once) ..."
	@$(PYTHON) -m venv $(VENV)
	@$(INSTALL) .
	@touch $@

$(READY): $(RUNTIME)
	@echo "Installing the development tools (once) ..."
	@$(INSTALL) '.[dev]'
	@touch $@

clean:
	rm -rf $(VENV) build dist out *.egg-info
