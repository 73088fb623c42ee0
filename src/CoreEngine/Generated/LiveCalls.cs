using System;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>The live queries of a replicated class. Equal calls share their reads and runs. Thread-safe.</summary>
internal sealed class LiveCalls
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(object Method, string Arguments, Type Result), (LiveCall Call, int Readers)> _calls =
        [];

    private readonly Group _group;
    private readonly AppliedSignal _signal;
    private readonly RowWatchers? _watchers;

    private LiveCalls(Group group, AppliedSignal signal) => (_group, _signal, _watchers) =
        (group, signal, group.Runtime.Sessions.Rows is RowMachine rows ? new(group, rows, signal) : null);

    /// <exception cref="ArgumentException">The group runs no replicated class.</exception>
    internal static LiveCalls Of(Group group) => ReplicatedModel.Of(group) is { } model
        ? LazyInitializer.EnsureInitialized(ref model.Live, () => new(group, model.Applied))
        : throw new ArgumentException($"Group '{group.Name}' does not run a replicated class.", nameof(group));

    /// <param name="query">The first reader's is used for all, and they all get the same object as its result.</param>
    /// <param name="stop">Ends the reader's waits.</param>
    internal LiveReader Join<T>(
        object method, ReadOnlySpan<byte> arguments, Func<IStateMachine, T> query, CancellationToken stop)
        where T : LiveResult
    {
        var key = (method, Encoding.Latin1.GetString(arguments), typeof(T));
        LiveCall call;
        lock (_gate)
        {
            (LiveCall? known, int readers) = _calls.GetValueOrDefault(key);
            _calls[key] = (call = known ?? LiveCall.Start(_group, _signal, _watchers, query), readers + 1);
        }

        return new(call, () => Leave(key), stop);
    }

    private void Leave((object, string, Type) key)
    {
        LiveCall call;
        lock (_gate)
        {
            (call, int readers) = _calls[key];
            if (readers > 1)
            {
                _calls[key] = (call, readers - 1);
                return;
            }

            _ = _calls.Remove(key);
        }

        call.End();
    }
}
