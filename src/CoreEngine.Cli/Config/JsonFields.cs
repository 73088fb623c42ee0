using System;
using System.Collections.Generic;
using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Config;

/// <summary>
/// Reads a JSON object field by field and tracks its position, so that errors name the setting and line.
/// </summary>
/// <remarks>A value of the wrong type records an error and yields a default. Invalid JSON throws
/// <see cref="JsonException"/>.</remarks>
internal ref struct JsonFields(Utf8JsonReader json, ReadOnlySpan<byte> bytes, Complaints complaints)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private readonly HashSet<string> _seen = new(StringComparer.Ordinal);
    private Utf8JsonReader _json = json;
    private HashSet<string>? _peer;
    private string _key = string.Empty;

    private readonly string Setting => _peer is null ? _key : _key.Length > 0 ? $"peers.{_key}" : "peers";

    /// <summary>Enters the outermost object.</summary>
    internal bool Begin() => _json.Read() && _json.TokenType == JsonTokenType.StartObject;

    /// <summary>Advances to the value of the current object's next field. False at the object's end.</summary>
    internal bool Next(out string key)
    {
        key = string.Empty;
        if (!_json.Read() || _json.TokenType != JsonTokenType.PropertyName)
        {
            if (_peer is null)
            {
                // Read on to verify that nothing follows the object.
                _json.Read();
            }

            return false;
        }

        key = _json.GetString() ?? string.Empty;
        _key = key;
        if (!(_peer ?? _seen).Add(key))
        {
            Complain("appears twice; remove one");
        }

        _json.Read();
        if (_json.TokenType == JsonTokenType.String && Scalar().Contains('\uFFFD', StringComparison.Ordinal))
        {
            Complain("has bytes that are not text; save the file as UTF-8");
        }

        return true;
    }

    /// <summary>Whether the outermost object held this key.</summary>
    internal readonly bool Has(string key) => _seen.Contains(key);

    /// <summary>True when the value is a list: the reader is before its first element.</summary>
    internal readonly bool BeginArray() => _json.TokenType == JsonTokenType.StartArray;

    /// <summary>Enters the next object of the list. False at the list's end.</summary>
    internal bool NextObject()
    {
        _key = string.Empty;
        while (_json.Read() && _json.TokenType != JsonTokenType.EndArray)
        {
            _peer = new HashSet<string>(StringComparer.Ordinal);
            if (_json.TokenType == JsonTokenType.StartObject)
            {
                return true;
            }

            Complain("each element must be { \"replica\": ..., \"address\": ... }");
            Skip();
            _peer = null;
        }

        return false;
    }

    /// <summary>Leaves an object of the list, and reports its missing fields.</summary>
    internal void EndPeer()
    {
        foreach (string key in (ReadOnlySpan<string>)["replica", "address"])
        {
            _key = key;
            if (!_peer!.Contains(key))
            {
                Complain("is missing; a peer needs replica and address");
            }
        }

        _peer = null;
    }

    internal string Text() => _json.TokenType == JsonTokenType.String && Scalar() is [_, ..] text
        ? text
        : Expect("a non-empty string", string.Empty);

    /// <summary>Reads one of several words. After an error, returns the first choice's value.</summary>
    internal T Choice<T>(params (string Word, T Value)[] choices)
    {
        string text = Text();
        int found = Array.FindIndex(choices, choice => choice.Word == text);
        if (found < 0)
        {
            string[] words = Array.ConvertAll(choices, static choice => $"\"{choice.Word}\"");
            Complain($"must be {string.Join(", ", words[..^1])} or {words[^1]}, but is {SettingText.Quote(text)}");
        }

        return choices[int.Max(found, 0)].Value;
    }

    /// <param name="replica">The ID to put in place of <c>{id}</c> and <c>{n}</c>, or 0 to allow neither.</param>
    internal IPEndPoint Endpoint(uint replica) =>
        AddressText.ParseLocal(replica == 0 ? Scalar() : ClusterLayout.Expand(Scalar(), replica))
        ?? RejectAddress(AddressText.Local);

    /// <summary>An address to connect to, which may have a host name.</summary>
    internal EndPoint RemoteEndpoint() => EndpointText.ParseRemote(Scalar()) ?? RejectAddress(AddressText.Remote);

    /// <summary>A value that is true or false; else reports an error.</summary>
    internal bool Flag() => bool.TryParse(Scalar(), out bool flag) ? flag : Expect("true or false", false);

    /// <summary>A list of whole numbers; else reports an error.</summary>
    internal List<int> Wholes()
    {
        var numbers = new List<int>();
        if (!BeginArray())
        {
            return Expect("a list of whole numbers, such as [2, 3]", numbers);
        }

        while (_json.Read() && _json.TokenType != JsonTokenType.EndArray)
        {
            numbers.Add(Whole());
        }

        return numbers;
    }

    /// <summary>A list of strings; else reports an error.</summary>
    internal List<string> Texts()
    {
        var texts = new List<string>();
        if (!BeginArray())
        {
            return Expect("a list of strings, in square brackets", texts);
        }

        while (_json.Read() && _json.TokenType != JsonTokenType.EndArray)
        {
            texts.Add(Text());
        }

        return texts;
    }

    internal int Whole() => (int)Number(int.MinValue, int.MaxValue);

    internal long Number(long low, long high) =>
        long.TryParse(Scalar(), CultureInfo.InvariantCulture, out long number) && number >= low && number <= high
            ? number
            : Expect($"a whole number from {low} to {high}", 0);

    internal void Skip() => _json.Skip();

    internal readonly void Complain(string complaint) => complaints.Add(Setting, complaint, Line());

    /// <summary>Reports the current value and skips it. Reading continues with the placeholder.</summary>
    internal T Reject<T>(string complaint, T placeholder)
    {
        Complain(complaint);
        _json.Skip();
        return placeholder;
    }

    /// <summary>Templates put quotation marks around numbers and flags, so a value's JSON type is dropped.</summary>
    private readonly string Scalar() =>
        _json.TokenType == JsonTokenType.String ? _json.GetString()! : Encoding.UTF8.GetString(_json.ValueSpan);

    private T Expect<T>(string expected, T placeholder)
    {
        string found = _json.TokenType switch
        {
            JsonTokenType.StartObject => "an object",
            JsonTokenType.StartArray => "a list",
            JsonTokenType.String => SettingText.Quote(Scalar()),
            _ => Scalar(),
        };
        return Reject($"must be {expected}, but is {found}", placeholder);
    }

    private IPEndPoint RejectAddress(string expected)
    {
        var none = new IPEndPoint(IPAddress.Loopback, 0);
        return _json.TokenType == JsonTokenType.String
            ? Reject(AddressText.Explain(Scalar(), expected), none)
            : Expect(expected, none);
    }

    private readonly int Line()
    {
        ReadOnlySpan<byte> before = _bytes[..(int)_json.TokenStartIndex];
        return 1 + before.Count((byte)'\n') + before.Count((byte)'\r') - before.Count("\r\n"u8);
    }
}
