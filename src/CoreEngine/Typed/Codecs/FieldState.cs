using System;
using System.Buffers;
using System.IO;
using System.Linq;
using System.Text;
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
    private readonly byte[] _exactBytes;
    private readonly byte[] _formerBytes;
    private readonly ulong _format;
    private readonly ulong _formerFormat;
    private readonly bool _isImmutable;
    private readonly FieldPrints<TMachine> _prints;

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
        _stored = DescribeStored(_initial, isExact: true);
        _exactBytes = _stored.ToBytes();
        json.Clear();
        _ = Write(machine, json, isExact: false);
        _formerBytes = DescribeStored(JsonElement.Parse(json.WrittenSpan, JsonTree.Deep), isExact: false)
            .ToBytes(hasComparers: false);
        Shape = DescribeHashed();

        // 0.6.0 wrote the alphabetically first of an enum value's names.
        string preferred = string.Concat(Shape.Reachable().Keys.Select(static it => it.Preferred));
        _formerFormat = JsonTree.Hash([.. Shape.ToBytes(hasComparers: false), .. Encoding.UTF8.GetBytes(preferred)]);

        // A new member can change the JSON of an equal state, but a new enum name only that of an unnamed number.
        Shape nameless = DescribeHashed();
        foreach (Shape choice in nameless.Reachable().Keys.Where(static it => it.Kind == Shape.Choice))
        {
            choice.Cases.Clear();
            choice.Numbering = $"{choice.IsFlags} {choice.Numbering is ""} {choice.Preferred}";
        }

        _format = JsonTree.Hash(nameless.ToFormatBytes());
        _prints = new(machine, codec, Shape, nameless);
    }

    public Shape Shape { get; }

    internal StoredForm Form { get; init; }

    internal bool RestoresCopies { get; init; }

    /// <summary>Takes the collections of a restored snapshot, if the class has tables.</summary>
    internal Rows.RowSchema? Schema { get; init; }

    public FieldSummary HashFields() => _prints.Hash();

    public object? Freeze(object? state) =>
        _isImmutable && ReferenceEquals(state, _machine) ? _codec.CopyFields(_machine) : null;

    public byte[] ShapeBytes(bool isExact) => isExact ? _exactBytes : _formerBytes;

    public ulong FormatOf(bool isExact, bool isUnsettled) =>
        isUnsettled ? JsonTree.Mix(_format, _formerFormat) : isExact ? _format : _formerFormat;

    public bool IsOwn(ReadOnlySpan<byte> shape) =>
        shape.SequenceEqual(_exactBytes) || shape.SequenceEqual(_formerBytes);

    public string? Write(object? state, IBufferWriter<byte> output, bool isExact) =>
        JsonSink.Write(output, _codec, (TMachine)state!, JsonUse.State, namesInstances: isExact);

    public object? ReadBack(ReadOnlySpan<byte> json) => _codec.Read(json, JsonUse.State);

    public void WriteSorted(object? state, IBufferWriter<byte> output, int capacity, bool isExact)
    {
        var json = new ArrayBufferWriter<byte>(capacity);
        _ = Write(state, json, isExact);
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

        TMachine restored = Read(json, shape, migrations, Schema is { Tables: not [] } ? Schema : null);
        _codec.Fields.ForEach(field => field.Move(restored, _machine));
        _prints.Restored();
        return _machine;
    }

    /// <returns>An object of the class that has only its stored fields.</returns>
    internal TMachine Read(
        ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations, Rows.RowSchema? tables = null)
    {
        try
        {
            ReadOnlySpan<byte> stored = json;
            json = Form.ToJson(stored);
            if (tables is not null)
            {
                json = new Rows.StateImport(tables, _stored, _initial)
                    .Run(json, shape, migrations, Form.Reads is not null, !json.SequenceEqual(stored));
            }
            else if (migrations is not [] || !shape.AsSpan().SequenceEqual(_exactBytes))
            {
                json = StateJson.Adapt(
                    json, shape, _stored, _initial, migrations, Form.Reads is not null, !json.SequenceEqual(stored));
            }

            return _codec.Read(json, JsonUse.State) ?? throw new JsonException("The state is null.");
        }
        catch (JsonException error)
        {
            throw StateJson.DoesNotFit(error);
        }
    }

    private Shape DescribeStored(JsonElement initial, bool isExact)
    {
        Shape shape = _codec.Describe(new(JsonUse.State) { IsExact = isExact });

        // A field with an empty name stands for the class, so its object's members are the class's own.
        bool isRoot = _codec.Fields is not [{ Name: "" }] || (isExact && initial.ValueKind == JsonValueKind.Object
            && shape is { Kind: Shape.Object, Cases.Count: 0 } && !shape.Reachable().Keys.Any(it =>
                it.Item == shape || it.Members.Values.Any(member => member.Shape == shape)));
        foreach ((string name, ShapeMember member) in isRoot ? shape.Members : [])
        {
            member.Initial = StateJson.SortedText(initial.GetProperty(name), member.Shape);
        }

        return shape;
    }

    /// <summary>The hash skips no initial value, so that it notices an initializer or a setting that has changed.
    /// </summary>
    private Shape DescribeHashed()
    {
        Shape shape = _codec.Describe(new(JsonUse.State));
        foreach (ShapeMember member in shape.Reachable().Keys.SelectMany(static it => it.Members.Values))
        {
            member.Initial = null;
        }

        return shape;
    }
}
