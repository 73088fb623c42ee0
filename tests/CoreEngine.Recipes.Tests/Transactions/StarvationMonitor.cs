using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Counts how often each call is overtaken: another call begins after it and ends before it.</summary>
internal sealed class StarvationMonitor(int overtakesMax)
{
    /// <summary>In the order in which they began.</summary>
    private readonly List<Call> _running = [];

    private Call _worst = new("Nobody");

    internal int Finished { get; private set; }

    internal bool HasStarved => _worst.Overtakes > overtakesMax;

    public override string ToString() =>
        $"{_worst.Caller} was overtaken {_worst.Overtakes} times in {Finished} calls; the bound is {overtakesMax}.";

    internal async Task WatchAsync(string caller, Func<Task> work)
    {
        var call = new Call(caller);
        _running.Add(call);
        await work();
        foreach (Call earlier in _running.TakeWhile(other => other != call))
        {
            _worst = ++earlier.Overtakes > _worst.Overtakes ? earlier : _worst;
        }

        _running.Remove(call);
        Finished++;
    }

    private sealed class Call(string caller)
    {
        internal string Caller => caller;

        internal int Overtakes { get; set; }
    }
}
