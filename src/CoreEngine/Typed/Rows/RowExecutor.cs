using System;
using System.Buffers;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Runs commands at the leader, one after another, and writes an entry with the outcome of each.</summary>
/// <remarks>It has its own version of the rows, which runs ahead of the commit. It is dropped as soon as one of its
/// entries is not appended. One thread at a time.</remarks>
internal sealed class RowExecutor
{
    private const long WarningPauseNs = 1_000_000_000;

    /// <summary>The proposer has charged the command's size to the memory budget, which is near enough up to here.
    /// </summary>
    private const int UnchargedBytesMax = 4096;

    private readonly RowSchema _schema;
    private readonly IRowHost _host;
    private readonly IRowEffects? _outbox;
    private readonly RowVersion _rows;
    private readonly RowTransaction _transaction;
    private readonly ulong _group;
    private readonly Func<int, Refusal> _chargeMemory;
    private readonly MigrationSweep _sweep = new();
    private readonly CommandRandom _random = new();
    private readonly DecompressedCommands _commands = new();
    private readonly ArrayBufferWriter<byte> _reply = new();
    private ByteBuffer _changes = new();
    private IRowHost _instance;
    private bool _hasParts;
    private (ulong Index, ulong Term, ulong Stamp) _next;
    private byte[]? _secret;
    private string[] _declared = [];
    private long _warnAtNs;

    /// <summary>Call it where the state machine may be entered.</summary>
    /// <inheritdoc cref="RowMachine.Capture" path="/exception"/>
    internal RowExecutor(RowMachine machine, ulong group, Func<int, Refusal> chargeMemory)
    {
        _chargeMemory = chargeMemory;
        (_schema, _host, _group, _hasParts) = (machine.Schema, machine.Host, group, machine.HasParts);
        _rows = machine.Capture().Fork();
        _outbox = machine.Effects;
        _transaction = new(_schema, isQuery: false) { Effects = _outbox?.CreateDraft() };
        _instance = _host.Copy(Version);
    }

    internal int Version => _rows.Catalog.Version;

    internal ulong Position => _rows.Position;

    /// <inheritdoc cref="RowTransaction.Abandon"/>
    internal void Abandon() => _transaction.Abandon();

    /// <summary>Sets the next command's context. Neither index nor stamp is above its entry's, so they also rise from
    /// one leader to the next.</summary>
    internal void Advance(ulong index, ulong term, ulong stamp, in ApplyRules rules) =>
        (_next, _secret) = ((ulong.Max(index, _next.Index), term, ulong.Max(stamp, _next.Stamp)), rules.Secret);

    /// <summary>Sets what the other members' releases read, and which tables they have.</summary>
    internal void SetMembers(RowReader[] readers, string[] tables) =>
        (_transaction.Readers, _declared) = (readers, tables);

    /// <summary>Writes the transaction that must precede the commands, if there is one. It has the whole state of a
    /// group without rows, and adds this release to the catalog. It also drops a former leader's parts.</summary>
    /// <param name="willWrite">False if no command follows, so that no data needs this release's shapes yet.</param>
    /// <returns>Why no command can run, or default.</returns>
    internal Refusal Prepare(ByteBuffer output, bool willWrite)
    {
        RowLayout layout = _schema.LayoutOf(_rows);
        bool registers = !layout.IsComplete && (willWrite || _rows.Position == 0);
        if (_rows.Position > 0 && !registers && !_hasParts && layout.Amended is null)
        {
            return default;
        }

        BeginChanges([]);
        RowEffects.Write(_changes, _rows.Position == 0 ? _transaction.Effects?.Export() : null);
        _ = _rows.Position == 0 ? _rows.Export(_changes, int.MaxValue).Last() : null;
        if (registers && TryRegister() is { } refused)
        {
            Warn($"cannot store this release's state yet: {refused.Message}");
            return refused.Refusal;
        }

        if (_schema.LayoutOf(_rows).Amended is { } catalog)
        {
            _rows.PutOnly(RowVersion.CatalogTree, catalog, _changes);
        }

        Commit(output, default);
        return default;
    }

    /// <summary>Runs OnVersionRaised as a transaction.</summary>
    /// <returns>What it threw, or null.</returns>
    internal Exception? Raise(int version, ByteBuffer output)
    {
        IRowHost former = _instance;
        _instance = _host.Copy(version);
        if (Attempt([], raisedTo: version) is { } error)
        {
            _instance = former;
            return error;
        }

        _rows.PutOnly(RowVersion.CatalogTree, (_rows.Catalog with { Version = version }).ToBytes(), _changes);
        Commit(output, default);
        return null;
    }

    /// <returns>Why the call gets no entry, or default.</returns>
    internal Refusal Execute(in Proposal call, ByteBuffer output)
    {
        ReadOnlySpan<byte> command = call.Payload[EntryIdentity.BytesOf(call.Kind)..];
        _commands.Clear();
        command = (call.Kind & EntryFlags.Packed) == 0 ? command : _commands.Restore(command);
        if (_outbox?.Owns(command) == true)
        {
            ResultWriter.Write(output, call, new(ResultKind.Outbox, 0), []);
            return default;
        }

        switch (Attempt(command, raisedTo: null))
        {
            case CommandRefusedException refused:
                Warn($"refused a command: {refused.Message}");
                return refused.Refusal;
            case { } error:
                Fail(call, error, output);
                return default;
            default:
                Commit(output, call);
                return default;
        }
    }

    /// <summary>A failure has an entry too. It may rest on changes that never commit, and a retry must find it.
    /// </summary>
    internal void Fail(in Proposal call, Exception error, ByteBuffer output)
    {
        if (!_instance.Expects(error))
        {
            Warn("a command failed, and changed nothing", error);
        }

        BeginChanges(ReplyCodec.WriteFailure(_reply, error));
        Commit(output, call);
    }

    private CommandRefusedException? TryRegister()
    {
        int start = _changes.Length;
        try
        {
            new RowRegistration(_schema, _rows, _transaction.Readers, _declared).Write(_changes);
        }
        catch (CommandRefusedException refused)
        {
            return refused;
        }

        _rows.Apply(_changes.Written[start..]);
        return null;
    }

    /// <summary>Leaves the reply and the changes in <see cref="_changes"/>, or else changes nothing.</summary>
    /// <exception cref="OutOfMemoryException">The rows may be changed in part, so the executor is unusable.</exception>
    private Exception? Attempt(ReadOnlySpan<byte> command, int? raisedTo)
    {
        object fields = _schema.FieldsOf(_rows);
        CommandContext context = NextContext(raisedTo ?? Version);
        _transaction.Begin(_rows);
        _transaction.Effects?.Begin();
        RowTransaction.Current = _transaction;
        try
        {
            _schema.Fields.Load(fields, _instance);
            _reply.ResetWrittenCount();
            if (raisedTo is not null)
            {
                _instance.Raise(Version, context);
            }
            else if (command.IsEmpty)
            {
                _sweep.Run(_transaction, _reply);
            }
            else
            {
                _instance.Run(command, context, _reply);
            }

            WriteChanges(_transaction.Unreadable is { } caught ? throw caught : fields, mayRefuse: raisedTo is null);
            if (_transaction.Alarm is { } alarm)
            {
                int replyBytes = Varint.SizeOf((ulong)_reply.WrittenCount) + _reply.WrittenCount;
                _schema.AlarmExecuted!(alarm, _changes.Length > replyBytes, _rows);
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's code may throw anything, and that fails only its call.
            _transaction.End(rollsBack: true);
            return _transaction.Unreadable is { } cause
                ? new CommandRefusedException(new(RefusalCode.NotDeployed), cause.Message)
                : error;
        }
        finally
        {
            RowTransaction.Current = null;
        }

        _transaction.End(rollsBack: false);
        _transaction.Effects?.Keep(_rows.Position);
        return null;
    }

    /// <summary>The fields come last, because only the tables can be rolled back.</summary>
    private void WriteChanges(object fields, bool mayRefuse)
    {
        if (_reply.WrittenCount > Limits.ReplyBytesMax)
        {
            throw new UnserializableException(
                $"The reply exceeds {Limits.ReplyBytesMax - 1} bytes. Return less, and read the rest with a query.");
        }

        BeginChanges(_reply.WrittenSpan);
        RowEffects.Write(_changes, _transaction.Effects is { } effects ? effects.Write(mayRefuse) : []);
        _transaction.WriteTables(_changes);
        if (_changes.Length > UnchargedBytesMax && _instance.MayHaveGrown
            && _chargeMemory(_changes.Length) is { Code: RefusalCode.MemoryFull } full)
        {
            throw new CommandRefusedException(full, $"it changes {_changes.Length} bytes, and {full.Statement}");
        }

        if (_schema.Fields.IsUnchanged(fields, _instance))
        {
            return;
        }

        ArrayBufferWriter<byte> json = _transaction.Json;
        json.ResetWrittenCount();
        object? holder = _schema.Fields.Write(_instance, json, _transaction.Seen);
        if (!json.WrittenSpan.SequenceEqual(_rows.Tree(RowVersion.FieldTree).Find([]).Value))
        {
            holder ??= _schema.Fields.Read(json.WrittenSpan, _schema.Own.Fields.Bytes, []);
            foreach (RowReader reader in _transaction.Readers)
            {
                reader.RequireFields(json.WrittenSpan);
            }

            _rows.PutOnly(RowVersion.FieldTree, json.WrittenSpan, _changes);
            _rows.Fields = holder;
        }
    }

    private void BeginChanges(ReadOnlySpan<byte> reply)
    {
        _changes.Clear();
        _changes.Bytes(reply);
    }

    private void Commit(ByteBuffer output, in Proposal call)
    {
        ResultWriter.WriteTransaction(output, call, _rows.Position++, _changes.Written);
        (_changes, _hasParts) = (_changes.Length > Limits.EntryBytesMax ? new() : _changes, false);
        _next = (_next.Index + 1, _next.Term, _next.Stamp + 1);
    }

    /// <remarks>The constructor with parameters would allocate a generator.</remarks>
    private CommandContext NextContext(int version) => new()
    {
        Index = _next.Index,
        Term = _next.Term,
        Stamp = _next.Stamp,
        ApplicationVersion = version,
        Random = _random.Start(_group, _next.Index, _next.Term, _next.Stamp, _secret),
    };

    private void Warn(string text, Exception? error = null)
    {
        if (MonotonicClock.Now() >= _warnAtNs)
        {
            _warnAtNs = MonotonicClock.Now() + WarningPauseNs;
            _host.Warn(error is null ? text : $"{text}: {error}");
        }
    }
}
