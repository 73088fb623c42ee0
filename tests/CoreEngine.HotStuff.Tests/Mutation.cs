using System;
using System.Collections.Generic;

namespace CoreEngine.Mutants;

/// <summary>A mutant file. <c>Source</c> is the test that must fail, and <c>Monitor</c> part of its message.</summary>
internal sealed record Mutant(
    int Number, string Name, string BugClass, string Source, string Monitor, string Component, string About);

/// <summary>The mutant that is active on this thread. The weaver generates the list.</summary>
internal static partial class Mutation
{
    [ThreadStatic]
    private static int _active;

    internal static IReadOnlyList<Mutant> All => Woven;

    internal static bool Is(int number) => _active == number;

    internal static void Run(Mutant mutant, Action test)
    {
        _active = mutant.Number;
        try
        {
            test();
        }
        finally
        {
            _active = 0;
        }
    }
}
