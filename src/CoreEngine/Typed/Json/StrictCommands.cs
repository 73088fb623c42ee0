using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Apply;
using CoreEngine.Model;

namespace CoreEngine.Typed.Json;

/// <summary>Reads a command whole or throws, and writes only what all replicas read whole.</summary>
internal sealed class StrictCommands<T> : ISerializer<T>
{
    private readonly JsonContract _contract;
    private readonly Shape? _baseline;
    private readonly (uint Replica, Shape Shape)[] _peers;

    internal StrictCommands(JsonContract contract, CommandReaders readers)
    {
        _contract = contract;
        (_baseline, _peers) = CommandFitter.FindOthers(contract.Shape, readers);
    }

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        try
        {
            Write(value, writer);
        }
        catch (UnserializableException error)
        {
            Refuse($"{error.Message} Cause: {error.InnerException?.Message}");
        }
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => _contract.Read<T>(bytes);

    private void Write(T value, IBufferWriter<byte> writer)
    {
        JsonTypeInfo type = OmittedDefaults.WriterFor(value, _contract);
        if (_baseline is null && !_contract.NeedsReadBack && !_contract.HasUnreadMembers)
        {
            Refuse(JsonOutput.WriteAndInspect(writer, value, type, _contract));
            return;
        }

        var whole = new ArrayBufferWriter<byte>();
        Refuse(JsonOutput.WriteAndInspect(whole, value, type, _contract));
        Refuse(UnreadMembers.FindLoss(whole.WrittenSpan, type, _contract));
        ArrayBufferWriter<byte> fitted = _baseline is null ? whole : Fit(whole.WrittenMemory, type);
        if (_contract.NeedsReadBack || (_contract.HasUncertainInitializers && fitted.WrittenCount < whole.WrittenCount))
        {
            Refuse(JsonOutput.ReadBack(value, whole.WrittenSpan, fitted.WrittenSpan, type, _contract));
        }

        writer.Write(fitted.WrittenSpan);
    }

    private static void Refuse(string? loss)
    {
        if (loss is not null)
        {
            throw new CommandRefusedException(new Refusal(RefusalCode.NotSerializable), loss);
        }
    }

    /// <summary>Initial values come from sample arguments, so this command's may be different.</summary>
    private ArrayBufferWriter<byte> Fit(ReadOnlyMemory<byte> json, JsonTypeInfo type)
    {
        ArrayBufferWriter<byte> fitted = Fit(json, _peers, static _ => true);
        bool mayChange = _contract.HasUncertainInitializers && fitted.WrittenCount < json.Length;
        if (mayChange && IsChangedByOmissions(json.Span, fitted.WrittenSpan, type))
        {
            return FitEachMember(json, type);
        }

        return fitted;
    }

    /// <summary>Sends only the members that are needed, so that a later release's retry has the same bytes.</summary>
    private ArrayBufferWriter<byte> FitEachMember(ReadOnlyMemory<byte> json, JsonTypeInfo type)
    {
        Dictionary<ShapeMember, bool> omitted = [];
        ArrayBufferWriter<byte> fitted = Fit(json, _peers, member =>
        {
            if (omitted.TryAdd(member, true))
            {
                // Two members can stand in for each other, so each trial includes the earlier omissions.
                ArrayBufferWriter<byte> without = Fit(json, [], omitted.GetValueOrDefault);
                omitted[member] = !IsChangedByOmissions(json.Span, without.WrittenSpan, type);
            }

            return omitted[member];
        });

        if (IsChangedByOmissions(json.Span, fitted.WrittenSpan, type))
        {
            // The trials keep a member of the baseline, which a peer may lack.
            return Fit(json, _peers, static _ => false);
        }

        return fitted;
    }

    private bool IsChangedByOmissions(ReadOnlySpan<byte> whole, ReadOnlySpan<byte> fitted, JsonTypeInfo type)
    {
        try
        {
            T copy = Deserialize(fitted);
            if (JsonTree.IsExactCopy(whole, copy, type, _contract.Shape))
            {
                return false;
            }

            // The application's own setter may make the same change to the whole command.
            var unfitted = new ArrayBufferWriter<byte>();
            JsonOutput.Write(unfitted, Deserialize(whole), type);
            return !JsonTree.IsExactCopy(unfitted.WrittenSpan, copy, type, _contract.Shape);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The read-back that follows reports a command that cannot be read.
            return false;
        }
    }

    private ArrayBufferWriter<byte> Fit(
        ReadOnlyMemory<byte> json, (uint, Shape)[] peers, Func<ShapeMember, bool> mayOmit)
    {
        using var document = JsonDocument.Parse(json, JsonTree.Deep);
        var fitted = new ArrayBufferWriter<byte>();
        JsonOutput.Write(fitted, document.RootElement, (writer, root) =>
            new CommandFitter(writer, mayOmit).Write(root, "command", _contract.Shape, _baseline!, peers));
        return fitted;
    }
}

/// <summary>Writes replies whole, or as 0.2.0 did until the group is strict. Unknown members are skipped when reading,
/// because a cached reply may come from another release.</summary>
/// <param name="rules">Only under strict ones may a reply that would lose data fail: that changes the cache.</param>
internal sealed class WholeReplies<T>(JsonContract contract, Func<ApplyRules> rules) : ISerializer<T>
{
    private readonly bool _hasKeys = contract.Shape.Reachable().Keys.Any(part => part.Kind is Shape.Map or Shape.Set);
    private readonly JsonTypeInfo? _recursive = RecursiveReplies.WholeWriter(contract);

    private JsonTypeInfo Writer => _recursive is not null && rules().HasUnsignedReplies ? _recursive : contract.Writing;

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        if (!rules().IsStrict)
        {
            JsonOutput.Write(writer, value, contract.Original);
            return;
        }

        JsonTypeInfo type = Writer;
        bool sorts = _hasKeys && rules().SortsReplies;
        ArrayBufferWriter<byte>? json = sorts || contract.NeedsReadBack ? new() : null;
        string? loss = JsonOutput.WriteAndInspect(json ?? writer, value, type, contract);
        loss ??= contract.NeedsReadBack
            ? JsonOutput.ReadBack(value, json!.WrittenSpan, json.WrittenSpan, type, contract)
            : null;
        if (sorts)
        {
            SortedReply.Write(json!.WrittenMemory, value, contract.Shape, writer);
        }
        else if (json is not null)
        {
            writer.Write(json.WrittenSpan);
        }

        if (loss is not null)
        {
            throw new UnserializableException(loss);
        }
    }

    public T Deserialize(ReadOnlySpan<byte> bytes)
    {
        // The caller checks this, because the replicas must cache the same reply as earlier releases do.
        if (UnreadMembers.FindLoss(bytes, Writer, contract) is { } loss)
        {
            throw new UnserializableException(loss);
        }

        bool mayLackDefaults = _recursive is not null && !rules().HasUnsignedReplies;
        return mayLackDefaults && RecursiveReplies.Restore(bytes.ToArray(), contract) is { } whole
            ? contract.Read<T>(whole)
            : OmittedDefaults.ReadReply<T>(bytes, Writer, contract);
    }
}
