using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Load.Features;

/// <summary>Named values from interleaved repetitions, printed as medians with their ranges.</summary>
internal sealed class Figures
{
    private readonly List<(string Name, double Value)> _values = [];

    internal void Add(string name, double value) => _values.Add((name, value));

    internal void Print(Action<string> print)
    {
        foreach (IGrouping<string, double> figure in _values.GroupBy(one => one.Name, one => one.Value))
        {
            print($"{figure.Key}: {Ratios.Describe(figure)}");
        }
    }
}
