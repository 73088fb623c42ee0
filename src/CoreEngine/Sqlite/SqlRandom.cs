using System;
using System.Buffers.Binary;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Sqlite;

/// <summary>The values of SQL's random() and randomblob(). Those of commands are a stored format.</summary>
internal sealed class SqlRandom
{
    /// <summary>In place of the group's ID, so that SQL and a command's context draw different values.</summary>
    private const ulong NoGroup = ulong.MaxValue;
    private const int CommandBlockBytes = 32;
    private const int QueryBlockBytes = 256;

    private readonly CommandRandom _keyed = new();
    private readonly byte[] _commandBlock = new byte[CommandBlockBytes];
    private readonly byte[] _queryBlock = new byte[QueryBlockBytes];
    private Memory<byte> _forCommand;
    private Memory<byte> _forQuery;

    /// <summary>The seed of the current entry if it has no secret; otherwise null.</summary>
    private ulong? _publicSeed;
    private Prng? _public;

    /// <summary>The group's secret at the entries that start from here on, or null if it has none yet.</summary>
    internal byte[]? Secret { get; set; }

    /// <summary>Whether the current entry has drawn a value that anyone can compute.</summary>
    internal bool HasDrawnPublicValue => _public is not null;

    /// <summary>Begins the sequence of a log entry. Nothing is hashed until a value is drawn.</summary>
    internal void Start(in CommandContext entry)
    {
        _ = _keyed.Start(NoGroup, entry.Index, entry.Term, entry.Stamp, Secret);
        (_forCommand, _public) = (default, null);

        // Each replica runs the schema before it has any entry, and one that runs it again must get the same values.
        _publicSeed = Secret is null || entry.Index == 0 ? new Prng(entry.Index).Next() ^ entry.Stamp : null;
    }

    internal ulong NextForCommand()
    {
        if (_publicSeed is { } seed)
        {
            return (_public ??= new(seed)).Next();
        }

        if (_forCommand.IsEmpty)
        {
            _keyed.NextBytes(_commandBlock);
            _forCommand = _commandBlock;
        }

        return Take(ref _forCommand);
    }

    internal ulong NextForQuery()
    {
        if (_forQuery.IsEmpty)
        {
            Ambient.FillRandom(_queryBlock);
            _forQuery = _queryBlock;
        }

        return Take(ref _forQuery);
    }

    private static ulong Take(ref Memory<byte> unused)
    {
        ulong value = BinaryPrimitives.ReadUInt64LittleEndian(unused.Span);
        unused = unused[sizeof(ulong)..];
        return value;
    }
}
