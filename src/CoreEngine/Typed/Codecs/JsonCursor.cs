using System;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Walks JSON in place. A parsed tree would take several times the text's memory.</summary>
/// <remarks>It stands at the start of a value, until the value is taken or its parts have been walked.</remarks>
internal ref struct JsonCursor
{
    private readonly ReadOnlySpan<byte> _json;
    private Utf8JsonReader _reader;

    internal JsonCursor(ReadOnlySpan<byte> json)
    {
        _json = json;
        _reader = new(json, new JsonReaderOptions { MaxDepth = JsonTree.Deep.MaxDepth });
        _ = _reader.Read();
    }

    internal readonly JsonValueKind Kind => _reader.TokenType switch
    {
        JsonTokenType.StartObject => JsonValueKind.Object,
        JsonTokenType.StartArray => JsonValueKind.Array,
        JsonTokenType.String => JsonValueKind.String,
        JsonTokenType.Number => JsonValueKind.Number,
        JsonTokenType.True => JsonValueKind.True,
        JsonTokenType.False => JsonValueKind.False,
        _ => JsonValueKind.Null,
    };

    /// <summary>Where the current token starts.</summary>
    internal readonly int Position => (int)_reader.TokenStartIndex;

    /// <summary>Decodes a name from <see cref="NextMember"/>.</summary>
    internal static string Unescape(ReadOnlySpan<byte> name) => name.Contains((byte)'\\')
        ? JsonElement.Parse([(byte)'"', .. name, (byte)'"']).GetString()!
        : Encoding.UTF8.GetString(name);

    /// <summary>The text of the whole value. A scalar can be taken again.</summary>
    internal ReadOnlySpan<byte> Take()
    {
        int start = Position;
        _reader.Skip();
        return _json[start..(int)_reader.BytesConsumed];
    }

    internal bool NextItem() => _reader.Read() && _reader.TokenType != JsonTokenType.EndArray;

    /// <summary>Moves to the value of an object's next member.</summary>
    /// <param name="name">As it is written, without the quotes.</param>
    internal bool NextMember(out ReadOnlySpan<byte> name)
    {
        _ = _reader.Read();
        name = _reader.ValueSpan;
        return _reader.TokenType == JsonTokenType.PropertyName && _reader.Read();
    }

    /// <summary>Returns the derived type that an object names, the shape itself if it names none, or null if it is
    /// unknown.</summary>
    internal readonly Shape? CaseIn(Shape shape)
    {
        if (shape.Discriminator.Length == 0)
        {
            return shape;
        }

        JsonCursor ahead = this;
        while (ahead.NextMember(out ReadOnlySpan<byte> name))
        {
            ReadOnlySpan<byte> value = ahead.Take();
            if (Unescape(name) == shape.Discriminator)
            {
                return shape.Cases.TryGetValue(JsonElement.Parse(value).ToString(), out Shape? found) ? found : null;
            }
        }

        return shape;
    }
}
