#!/usr/bin/env bash
# Deposits through four replicas, shows which answer cannot be trusted, and exits. Arguments go to "dotnet build".
set -euo pipefail
cd "$(dirname "$0")"
dotnet build -c Release --nologo -v q -p:RunAnalyzers=false "$@"
dotnet bin/Release/net11.0/Bank.dll
