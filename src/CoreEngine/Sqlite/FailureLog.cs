using System;
using System.Numerics;

namespace CoreEngine.Sqlite;

/// <summary>Logs the exceptions of commands, because their callers get no stack trace.</summary>
internal sealed class FailureLog(Action<string> warn)
{
    /// <summary>After this many exceptions, ever fewer are logged.</summary>
    private const long LoggedFailures = 16;

    private long _count;

    /// <summary>Commands up to this index have been counted. A batch may run again.</summary>
    private ulong _index;

    internal void Add(ulong index, Exception error)
    {
        if (index > _index)
        {
            _index = index;
            if (++_count <= LoggedFailures || BitOperations.IsPow2(_count))
            {
                warn($"rejected the command at index {index}, which threw (failure {_count}): {error}");
            }
        }
    }
}
