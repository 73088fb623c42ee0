using System;
using CoreEngine.Postgres;
using Xunit;

namespace CoreEngine.Recipes.Tests;

/// <summary>A test that needs PostgreSQL. Give it the categories Long and Postgres as well.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PostgresFactAttribute : FactAttribute
{
    public PostgresFactAttribute() =>
        Skip = PostgresServer.Programs is null ? "It needs PostgreSQL: run ./build.sh postgres" : null;
}
