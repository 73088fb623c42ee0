using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Mono.Cecil;

namespace CoreEngine.Tidy;

/// <summary>The engine's folders use only those that the source map lists before them.</summary>
/// <remarks>It reads the compiled assembly, so it also sees a type that is reached through another's member.
/// The root's files have no place in the order: what their methods use counts for each folder that calls them.
/// </remarks>
internal static class FolderOrder
{
    internal static List<string> Listed =>
    [
        .. Repository.Read("src/README.md").Split("## Engine folders")[1].Split('\n')
            .Select(line => line.Split('`')).Where(cells => cells[0] == "| ").Select(cells => cells[1]),
    ];

    internal static Finding[] Check(List<string> order)
    {
        Dictionary<string, string> paths = Repository.CSharp
            .Where(file => file.Path.Split('/') is ["src", "CoreEngine", _, _, ..])
            .SelectMany(file => TypesIn(file).Select(type => (type, file.Path)))
            .DistinctBy(pair => pair.type).ToDictionary();
        using ModuleDefinition module = ModuleDefinition.ReadModule(Repository.AssemblyOf("CoreEngine"));
        IEnumerable<Finding> findings =
            from type in module.GetTypes()
            let user = PathOf(type)
            where user is not null
            let references = ThroughRoot(UsedBy(type), IsInRoot)
            from used in references.SelectMany(Parts).Select(PathOf).OfType<string>().Distinct()
            where !order.Contains(FolderOf(used)) || order.IndexOf(FolderOf(used)) > order.IndexOf(FolderOf(user))
            select new Finding("folder-order", user, "-", 0, $"uses {used}, which src/README.md does not list earlier");
        return [.. findings.Distinct()];

        string? PathOf(TypeReference type) => paths.GetValueOrDefault(type.FullName.Split('/', '`')[0]);

        bool IsInRoot(TypeReference type) => type.Scope == module && PathOf(type) is null;
    }

    private static HashSet<object?> ThroughRoot(IEnumerable<object?> direct, Func<TypeReference, bool> isInRoot)
    {
        HashSet<object?> seen = [];
        Stack<object?> pending = new(direct);
        while (pending.TryPop(out object? next))
        {
            if (seen.Add(next) && next is MethodReference call && isInRoot(call.DeclaringType)
                && call.Resolve() is { HasBody: true } method)
            {
                // An attribute names the type that holds the body of an async method or an iterator.
                List<object?> used =
                [
                    .. method.Body.Instructions.Select(it => it.Operand),
                    .. method.CustomAttributes
                        .Where(it => it.AttributeType.Name.EndsWith("StateMachineAttribute", StringComparison.Ordinal))
                        .SelectMany(it => ((TypeReference)it.ConstructorArguments[0].Value).Resolve().Methods),
                ];
                used.ForEach(pending.Push);
            }
        }

        return seen;
    }

    private static string FolderOf(string path) => FolderRules.LayerOf(path).Replace('.', '/');

    private static IEnumerable<string> TypesIn(SourceFile file) =>
        from space in file.Syntax.ChildNodes().OfType<BaseNamespaceDeclarationSyntax>()
        from member in space.Members
        let name = (member as BaseTypeDeclarationSyntax)?.Identifier ?? ((DelegateDeclarationSyntax)member).Identifier
        select $"{space.Name}.{name.Text}";

    private static IEnumerable<object?> UsedBy(TypeDefinition type) =>
    [
        type.BaseType, .. type.Interfaces.Select(it => it.InterfaceType), .. type.Fields, .. type.Methods,
        .. type.Methods.Where(it => it.HasBody).SelectMany(it => it.Body.Instructions).Select(it => it.Operand),
    ];

    /// <summary>The types that a reference mentions, in its signature and its generic arguments too.</summary>
    private static IEnumerable<TypeReference> Parts(object? reference) => reference switch
    {
        GenericInstanceType type => type.GenericArguments.Append(type.ElementType).SelectMany(Parts),
        TypeSpecification type => Parts(type.ElementType),
        TypeReference type => [type],
        FieldReference field => [.. Parts(field.DeclaringType), .. Parts(field.FieldType)],
        GenericInstanceMethod method => method.GenericArguments.SelectMany(Parts).Concat(Parts(method.ElementMethod)),
        MethodReference method => method.Parameters.Select(it => it.ParameterType)
            .Concat([method.DeclaringType, method.ReturnType]).SelectMany(Parts),
        _ => [],
    };
}
