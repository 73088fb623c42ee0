using System;
using System.Buffers;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Typed.Json;

namespace CoreEngine.Typed;

/// <summary>Checks JSON values that are stored outside a typed state machine. Nothing else reads one before it is
/// acknowledged, so each is read back and compared.</summary>
internal static class WholeValues<T>
{
    private static readonly ConditionalWeakTable<IJsonFormat<T>, ISerializer<T>> Cache = [];

    internal static ISerializer<T> Of(IJsonFormat<T> format) => Cache.GetValue(format, Create);

    private static ISerializer<T> Create(IJsonFormat<T> format)
    {
        var contract = JsonContract.For(format.Type!, JsonUse.Value);
        if (contract.Root.Reachable().Keys.FirstOrDefault(static it => it.DropsUnknown) is { } lossy)
        {
            throw new ArgumentException(
                $"JSON would discard the extension data of {lossy.Type!.Name}. Give that property a public setter.");
        }

        return format.With((value, writer) => Write(value, writer, contract), contract.Read<object?>);
    }

    private static void Write(object? value, IBufferWriter<byte> writer, JsonContract contract)
    {
        JsonTypeInfo type = OmittedDefaults.WriterFor(value, contract);
        var json = new ArrayBufferWriter<byte>();
        string? loss;
        try
        {
            loss = JsonOutput.WriteAndInspect(json, value, type, contract);
        }
        catch (UnserializableException error)
        {
            loss = $"{error.Message} Cause: {error.InnerException?.Message}";
        }

        loss ??= UnreadMembers.FindLoss(json.WrittenSpan, type, contract);
        loss ??= ReadBack(json.WrittenSpan, type, contract);
        if (loss is not null)
        {
            throw new ArgumentException(loss, nameof(value));
        }

        writer.Write(json.WrittenSpan);
    }

    private static string? ReadBack(ReadOnlySpan<byte> json, JsonTypeInfo type, JsonContract contract)
    {
        try
        {
            return JsonOutput.Compare(json, contract.Read<object?>(json), type, contract);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's constructors and getters may throw anything.
            return $"{type.Type.Name} cannot be read back from its JSON. Check that JSON can construct each type in "
                + "it, and that neither [JsonIgnore] nor the JSON context leaves out a member that is needed. "
                + $"Mark computed properties with [JsonIgnore]. Cause: {error.Message}";
        }
    }
}
