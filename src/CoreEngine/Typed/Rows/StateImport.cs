using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Splits the state of a deterministic class into tables and other fields.</summary>
/// <remarks>It describes each table as the collection that the JSON has under its name. So the rules for a changed
/// type apply to keys and rows, as they do to any other state.</remarks>
/// <param name="fields">The shape of this release's other fields.</param>
/// <param name="initial">Their initial values.</param>
internal sealed class StateImport(RowSchema schema, Shape fields, JsonElement initial)
{
    private readonly Dictionary<string, TableImport> _tables = [];

    /// <summary>Leaves the tables in <see cref="RowSchema.Imported"/>.</summary>
    /// <returns>The JSON of the other fields, in this release's form.</returns>
    /// <exception cref="System.IO.InvalidDataException">Something would be lost.</exception>
    /// <inheritdoc cref="StateJson.Adapt" path="/param"/>
    internal ReadOnlySpan<byte> Run(
        ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations, bool isConverted,
        bool isRewritten)
    {
        ReadOnlySpan<byte> migrated = StateJson.Migrate(json, migrations);
        Shape stored = Shape.Parse(shape) ?? Shape.Any;
        Shape own = Describe(new(migrated), stored);
        if (!isRewritten)
        {
            StateJson.RequireSameKinds(json, migrated, stored, own);
        }

        bool isWhole = _tables.ContainsKey("");
        json = StateJson.Adapt(migrated, shape, own, isWhole ? default : initial, [], isConverted, isRewritten: true);
        RowVersion rows = schema.Initial.Fork();
        rows.PutOnly(RowVersion.CatalogTree, schema.Own.ToBytes(), new ByteBuffer());
        json = _tables.Count == 0 ? json : Split(new(json), rows);
        schema.Imported = rows;
        return json;
    }

    private Shape Describe(JsonCursor root, Shape stored)
    {
        if (schema.Tables.Find(static it => it.Name is "") is { } whole)
        {
            return (_tables[""] = whole.CreateImport()).Describe(root, stored);
        }

        var own = new Shape(Shape.Object) { Computed = fields.Computed };
        bool hasMembers = root.Kind == JsonValueKind.Object && fields is { Kind: Shape.Object, Cases.Count: 0 };
        while (hasMembers && root.NextMember(out ReadOnlySpan<byte> written))
        {
            string name = JsonCursor.Unescape(written);
            if (schema.Tables.Find(it => it.Name == name) is { } table)
            {
                Shape former = stored.Members.GetValueOrDefault(name)?.Shape ?? Shape.Any;
                _tables[name] = table.CreateImport();
                own.Members[name] = new(_tables[name].Describe(root, former), IsComputed: false, IsRequired: false);
            }

            _ = root.Take();
        }

        foreach ((string name, ShapeMember member) in fields.Members)
        {
            own.Members[name] = member;
        }

        return _tables.Count == 0 ? fields : own;
    }

    private ReadOnlySpan<byte> Split(JsonCursor root, RowVersion rows)
    {
        if (_tables.TryGetValue("", out TableImport? whole))
        {
            whole.Fill(ref root, rows);
            return System.Runtime.InteropServices.JsonMarshal.GetRawUtf8Value(initial);
        }

        var rest = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(rest))
        {
            writer.WriteStartObject();
            while (root.NextMember(out ReadOnlySpan<byte> written))
            {
                string name = JsonCursor.Unescape(written);
                if (_tables.TryGetValue(name, out TableImport? table))
                {
                    table.Fill(ref root, rows);
                    continue;
                }

                writer.WritePropertyName(name);
                writer.WriteRawValue(root.Take(), skipInputValidation: true);
            }

            writer.WriteEndObject();
        }

        return rest.WrittenSpan;
    }
}
