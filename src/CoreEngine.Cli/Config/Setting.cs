using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Config;

/// <summary>One value in the file. Reading it as the wrong type records an error with its name and line, and yields a
/// placeholder.</summary>
/// <param name="name">Empty for the outermost object.</param>
/// <param name="file">The bytes that <paramref name="json"/> points into.</param>
internal sealed class Setting(string name, JsonElement json, byte[] file, Complaints complaints)
{
    private Dictionary<string, Setting>? _fields;

    /// <summary>The keys of this object that have been asked for, which are the known ones.</summary>
    internal List<string> Keys { get; } = [];

    internal JsonValueKind Kind => json.ValueKind;

    /// <summary>Templates put quotation marks around numbers and flags, so a value's JSON type is dropped.</summary>
    internal string Scalar => Kind == JsonValueKind.String
        ? Decode(json.GetString)
        : Encoding.UTF8.GetString(JsonMarshal.GetRawUtf8Value(json));

    internal Dictionary<string, Setting> Fields => _fields ??= ReadFields();

    /// <summary>A field of this object, or null.</summary>
    internal Setting? this[string key]
    {
        get
        {
            Keys.Add(key);
            return Fields.GetValueOrDefault(key);
        }
    }

    internal void RejectUnknownKeys(string complaint) =>
        Fields.ExceptBy(Keys, static it => it.Key).ToList().ForEach(it => it.Value.Complain(complaint));

    internal string Text() => Kind == JsonValueKind.String && Scalar is [_, ..] text
        ? text
        : Expect("a non-empty string", string.Empty);

    /// <summary>Reads one of several words. After an error, returns the first choice's value.</summary>
    internal T Choice<T>(params (string Word, T Value)[] choices)
    {
        int found = Array.FindIndex(choices, choice => choice.Word == Scalar);
        string[] words = Array.ConvertAll(choices, static choice => $"\"{choice.Word}\"");
        return found >= 0
            ? choices[found].Value
            : Expect($"{string.Join(", ", words[..^1])} or {words[^1]}", choices[0].Value);
    }

    /// <param name="replica">The ID to put in place of <c>{id}</c> and <c>{n}</c>, or 0 to allow neither.</param>
    internal IPEndPoint Endpoint(uint replica) =>
        AddressText.ParseLocal(replica == 0 ? Scalar : ClusterLayout.Expand(Scalar, replica))
        ?? RejectAddress(AddressText.Local);

    /// <summary>An address to connect to, which may have a host name.</summary>
    internal EndPoint RemoteEndpoint() => EndpointText.ParseRemote(Scalar) ?? RejectAddress(AddressText.Remote);

    internal bool Flag() => bool.TryParse(Scalar, out bool flag) ? flag : Expect("true or false", false);

    internal int Whole(int low = int.MinValue, int high = int.MaxValue) => (int)Number(low, high);

    internal TimeSpan Milliseconds() => TimeSpan.FromMilliseconds(Whole());

    internal long Number(long low, long high = long.MaxValue) =>
        long.TryParse(Scalar, CultureInfo.InvariantCulture, out long number) && number >= low && number <= high
            ? number
            : Expect($"a whole number from {low} to {high}", 0);

    internal T[] List<T>(string expected, Func<Setting, T> read) => Kind == JsonValueKind.Array
        ? [.. json.EnumerateArray().Select(item => read(new(name, item, file, complaints)))]
        : Expect<T[]>(expected, []);

    internal T Expect<T>(string expected, T placeholder) => Reject(
        $"must be {expected}, but is " + Kind switch
        {
            JsonValueKind.Object => "an object",
            JsonValueKind.Array => "a list",
            JsonValueKind.String => SettingText.Quote(Scalar),
            _ => Scalar,
        },
        placeholder);

    internal T Reject<T>(string complaint, T placeholder)
    {
        Complain(complaint);
        return placeholder;
    }

    /// <param name="key">A field of this object, if the error is about that.</param>
    internal void Complain(string complaint, string? key = null)
    {
        _ = file.Overlaps(JsonMarshal.GetRawUtf8Value(json), out int offset);
        ReadOnlySpan<byte> before = file.AsSpan(0, offset);
        int line = 1 + before.Count((byte)'\n') + before.Count((byte)'\r') - before.Count("\r\n"u8);
        complaints.Add(key is not null ? NameOf(key) : name is "" ? "file" : name, complaint, line);
    }

    private string NameOf(string key) => name is "" ? key : $"{name}.{key}";

    private Dictionary<string, Setting> ReadFields()
    {
        Dictionary<string, Setting> fields = [];
        foreach (JsonProperty field in json.EnumerateObject())
        {
            string key = Decode(() => field.Name);
            var value = new Setting(NameOf(key), field.Value, file, complaints);
            if (!fields.TryAdd(key, value))
            {
                value.Complain("appears twice; remove one");
            }
        }

        return fields;
    }

    private string Decode(Func<string?> read)
    {
        try
        {
            return read() is { } text && !text.Contains('\uFFFD', StringComparison.Ordinal)
                ? text
                : Reject("has bytes that are not text; save the file as UTF-8", "?");
        }
        catch (InvalidOperationException error)
        {
            // An unpaired surrogate.
            return Reject($"is not valid text: {error.Message} Save the file as UTF-8", "?");
        }
    }

    private IPEndPoint RejectAddress(string expected) => Kind == JsonValueKind.String
        ? Reject(AddressText.Explain(Scalar, expected), ReplicaConfig.NoAddress)
        : Expect(expected, ReplicaConfig.NoAddress);
}
