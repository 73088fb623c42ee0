using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Checks how a replicated class declares its tables.</summary>
internal static class TableRules
{
    /// <summary>Why a table cannot be in a row, another object, an argument or a result.</summary>
    internal const string Misplaced =
        "a Table can only be a field of the replicated class itself. In a row, an argument or a result, use a "
        + "Dictionary or an array. For a table in each row, use one table whose key is a tuple.";

    internal static void Check(Unit unit)
    {
        var initializers = new Initializers(unit);
        StoredField[] tables =
        [
            .. StoredField.LevelsOf(unit.Type, unit.Project)
                .SelectMany(static it => it.GetMembers().OfType<IFieldSymbol>())
                .Where(static it => it.Type.IsTable()).Select(static it => new StoredField(it)),
        ];
        foreach (StoredField field in tables)
        {
            string? fault = FindFault(field, unit, initializers);
            _ = unit.Require(fault is null, field.Declared, fault ?? "");
        }

        if (unit.Type.IsTransactional())
        {
            MigrationHashes.RequireList(unit);
        }
    }

    private static string? FindFault(StoredField field, Unit unit, Initializers initializers)
    {
        if (!unit.Type.IsTransactional())
        {
            return unit.Type.Extends("CoreEngine.ReplicatedDatabase")
                ? "is a Table, but the state of this class is its database. Create a table in its Schema instead."
                : "is a Table, which a deterministic class cannot have. Remove Deterministic = true, or use a "
                    + "SortedDictionary.";
        }

        // The base class's constructor binds the tables. Only initializers have run by then.
        bool isInitialized = field.Field.IsReadOnly && (!unit.Project.Declares(field.Field)
            || (unit.Project.BodyOf(field.Declared) is ISymbolInitializerOperation { Value: var value }
                && !value.ConstantValue.HasValue
                && !initializers.AssignedTo(field.Declared).Any()));
        return field.Field.IsStatic ? "is a static Table, which belongs to no group. Remove static."
            : !field.IsStored ? "is a Table, which is always stored. Remove [NotStored], or use a Dictionary."
            : !isInitialized ? "is a Table, so it must be readonly and be set only by its initializer, as in "
                + "'private readonly Table<TKey, TRow> _rows = new();'. Call Clear() to empty it."
            : TableKeys.FindObstacle(((INamedTypeSymbol)field.Type).TypeArguments[0], unit.Project) is { } obstacle
                ? $"has a key that cannot be ordered, because {obstacle}. Use a string, an integer, a decimal, a Guid, "
                    + "a date, a time or an enum, or a tuple, struct or sealed record of these."
            : null;
    }
}
