using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>A field of a transactional class that holds a table.</summary>
internal sealed class TableField(StoredField stored)
{
    internal StoredField Stored => stored;

    internal ITypeSymbol Key => ((INamedTypeSymbol)stored.Field.Type).TypeArguments[0];

    internal ITypeSymbol Row => ((INamedTypeSymbol)stored.Field.Type).TypeArguments[1];

    internal static IEnumerable<TableField> In(Unit unit) =>
        from each in StoredField.Of(unit.Type, unit.Project)
        where each.IsStored && each.Field.Type.IsTable()
        select new TableField(each);

    /// <summary>The statement that declares it to the model. Empty after an error.</summary>
    internal string Write(CodecWriter codecs)
    {
        (string keys, string rows) = (codecs.OfAny(Key, stored.Declared), codecs.Of(Row, stored.Declared));
        return keys is "null" || rows is "null" ? ""
            : $"model.AddTable<{Code.Of(Key)}, {Code.Of(Row)}>({Code.Of(stored.Name)}, "
                + $"{CodecWriter.ClassName}.{codecs.Objects.Accessor(stored.Field)}(this), {keys}, {rows});";
    }
}
