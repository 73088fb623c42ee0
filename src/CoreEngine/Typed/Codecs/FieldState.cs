using System;
using System.Buffers;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>The state of a replicated class, which is its own fields.</summary>
internal sealed class FieldState<TMachine> : IStateJson
    where TMachine : class
{
    private readonly TMachine _machine;
    private readonly ObjectCodec<TMachine> _codec;
    private readonly JsonElement _initial;
    private readonly Shape _stored;
    private readonly bool _isImmutable;

    /// <summary>Call it before the first command, because it records the initial values.</summary>
    /// <exception cref="ArgumentException">The initial state cannot be stored.</exception>
    internal FieldState(TMachine machine, ObjectCodec<TMachine> codec)
    {
        (_machine, _codec) = (machine, codec);
        _isImmutable = codec.Fields.TrueForAll(static it => it.IsImmutable([]));
        var json = new ArrayBufferWriter<byte>();
        if (JsonSink.Write(json, codec, machine, JsonUse.State) is { } loss)
        {
            throw new ArgumentException(loss, nameof(machine));
        }

        _initial = JsonElement.Parse(json.WrittenSpan, JsonTree.Deep);
        _stored = codec.Describe(new(JsonUse.State));
        foreach (string name in codec.Fields.Select(static it => it.Name).Where(static it => it is not ""))
        {
            ShapeMember member = _stored.Members[name];
            member.Initial = StateJson.SortedText(_initial.GetProperty(name), member.Shape);
        }

        ShapeBytes = _stored.ToBytes();

        // The hash skips no initial value, so that it notices an initializer or a setting that has changed.
        Shape = codec.Describe(new(JsonUse.State));
        foreach (ShapeMember member in Shape.Reachable().Keys.SelectMany(static it => it.Members.Values))
        {
            member.Initial = null;
        }

        // A new member or enum name can change the JSON of an equal state, so only equal structures are compared.
        Defaults = JsonTree.Hash(Shape.ToBytes());
    }

    public Shape Shape { get; }

    public byte[] ShapeBytes { get; }

    public ulong Defaults { get; }

    internal StoredForm Form { get; init; }

    internal bool RestoresCopies { get; init; }

    public object? Freeze(object? state) =>
        _isImmutable && ReferenceEquals(state, _machine) ? _codec.CopyFields(_machine) : null;

    public bool IsOwn(ReadOnlySpan<byte> shape) => shape.SequenceEqual(ShapeBytes);

    public string? Write(object? state, IBufferWriter<byte> output) =>
        JsonSink.Write(output, _codec, (TMachine)state!, JsonUse.State);

    public object? ReadBack(ReadOnlySpan<byte> json) => _codec.Read(json, JsonUse.State);

    public void WriteSorted(object? state, IBufferWriter<byte> output, int capacity)
    {
        var json = new ArrayBufferWriter<byte>(capacity);
        _ = JsonSink.Write(json, _codec, (TMachine)state!, JsonUse.State);
        SortedJson.Write(output, json.WrittenSpan, Shape);
    }

    /// <summary>Changes the state machine only once the whole snapshot has been read.</summary>
    public object? Restore(
        ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations, bool hasLinks)
    {
        if (hasLinks && !RestoresCopies)
        {
            throw new InvalidDataException(
                "The snapshot has members that share an array or a JSON node, and a replicated class would give each "
                + "a copy. If no command depends on the sharing, set RestoresCopies in the [Replicated] attribute.");
        }

        try
        {
            json = Form.ToJson(json);
            if (migrations is not [] || !IsOwn(shape))
            {
                json = StateJson.Adapt(json, shape, _stored, _initial, migrations, Form.Reads is not null);
            }

            TMachine restored = _codec.Read(json, JsonUse.State) ?? throw new JsonException("The state is null.");
            _codec.Fields.ForEach(field => field.Move(restored, _machine));
            return _machine;
        }
        catch (JsonException error)
        {
            throw StateJson.DoesNotFit(error);
        }
    }
}
