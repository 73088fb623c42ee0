using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>The fields of a transactional class that are no tables. They form one row, because nothing shows which of
/// them a command uses.</summary>
/// <remarks>A <em>holder</em> is an object of the class that has only these fields, and that no code can change.
/// </remarks>
internal interface IFieldRow
{
    byte[] Shape { get; }

    /// <param name="migrations">Those that the row has yet to go through.</param>
    /// <returns>A holder.</returns>
    /// <exception cref="System.IO.InvalidDataException">This release cannot read the row whole.</exception>
    object Read(ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations);

    /// <summary>Gives an instance a holder's values, or copies of those that it could change.</summary>
    void Load(object holder, object instance);

    /// <summary>True if it is plain without serializing that an instance still has a holder's values.</summary>
    bool IsUnchanged(object holder, object instance);

    /// <returns>A holder of the instance's values, or null if that takes a <see cref="Read"/>.</returns>
    /// <exception cref="UnserializableException">A value cannot be stored.</exception>
    object? Write(object instance, IBufferWriter<byte> output, Dictionary<object, bool> seen);
}

internal sealed class FieldRow<TMachine>(FieldState<TMachine> state, ObjectCodec<TMachine> codec) : IFieldRow
    where TMachine : class
{
    private readonly (FieldCodec<TMachine> Codec, bool IsImmutable)[] _fields =
        [.. codec.Fields.Select(static it => (it, IObjectCodec.IsLikeItsCopy(it.IsImmutable)))];

    private readonly bool _isImmutable =
        codec.Fields.TrueForAll(static it => IObjectCodec.IsLikeItsCopy(it.IsImmutable));

    public byte[] Shape => state.ShapeBytes(isExact: true);

    public object Read(ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations) =>
        state.Read(json, shape, migrations);

    public void Load(object holder, object instance)
    {
        foreach ((FieldCodec<TMachine> each, bool isImmutable) in _fields)
        {
            if (isImmutable)
            {
                each.Move((TMachine)holder, (TMachine)instance);
            }
            else
            {
                _ = each.Copy((TMachine)holder, (TMachine)instance, 0);
            }
        }
    }

    public bool IsUnchanged(object holder, object instance)
    {
        foreach ((FieldCodec<TMachine> each, _) in _fields)
        {
            if (!_isImmutable || !each.IsIdentical((TMachine)holder, (TMachine)instance))
            {
                return false;
            }
        }

        return true;
    }

    public object? Write(object instance, IBufferWriter<byte> output, Dictionary<object, bool> seen)
    {
        JsonSink.WriteRow(output, codec, (TMachine)instance, "The state", seen);
        _ = seen.Remove(instance);
        return _isImmutable ? codec.CopyFields((TMachine)instance) : null;
    }
}
